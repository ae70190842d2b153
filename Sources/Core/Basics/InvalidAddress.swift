/// A string that is not a valid address. The description says what to write instead.
public struct InvalidAddress: Error, Hashable, CustomStringConvertible {
    public var description: String

    init(_ text: String, _ remedy: String) { description = "'\(text)' is not a valid address: \(remedy)" }
}
