/// A certificate or key that cannot be used, and what to do about it.
public struct InvalidCertificate: Error, Equatable, CustomStringConvertible {
    public var description: String

    init(_ description: String) { self.description = description }
}
