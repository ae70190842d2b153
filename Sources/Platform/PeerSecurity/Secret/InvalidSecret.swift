/// A secret file that cannot be used, and what to do about it.
public struct InvalidSecret: Error, Equatable, CustomStringConvertible {
    public var description: String

    init(_ description: String) { self.description = description }
}
