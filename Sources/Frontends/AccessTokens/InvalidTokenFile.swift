/// What is wrong with a token file, for the operator.
public struct InvalidTokenFile: Error, Equatable, CustomStringConvertible {
    /// The line, from 1; nil if the whole file is wrong.
    public var line: Int?
    public var reason: String

    init(_ reason: String, line: Int? = nil) {
        self.reason = reason
        self.line = line
    }

    public var description: String { line.map { "line \($0): \(reason)" } ?? reason }
}
