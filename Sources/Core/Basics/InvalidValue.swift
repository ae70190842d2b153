/// The reason why a value that came from outside is not valid.
public struct InvalidValue: Error, Equatable, CustomStringConvertible {
    public var description: String

    public init(_ description: String) { self.description = description }
}
