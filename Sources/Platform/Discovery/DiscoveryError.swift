/// A human-readable reason why node discovery failed.
package struct DiscoveryError: Error, Equatable, CustomStringConvertible {
    package var description: String

    package init(_ description: String) { self.description = description }
}
