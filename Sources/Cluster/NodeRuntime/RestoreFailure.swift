/// The reason why a node cannot start with the state on its disk.
public struct RestoreFailure: Error, Equatable, CustomStringConvertible {
    public var description: String

    init(_ description: String) { self.description = description }
}
