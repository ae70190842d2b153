/// A violation of the protocol. It ends the connection.
package struct ProtocolViolation: Error, Equatable, CustomStringConvertible {
    package var description: String

    package init(_ description: String) { self.description = description }
}
