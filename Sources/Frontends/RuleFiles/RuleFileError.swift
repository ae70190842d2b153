/// All problems of a rules file, with their positions.
public struct RuleFileError: Error, Equatable, Sendable, CustomStringConvertible {
    /// One problem.
    public struct Problem: Equatable, Sendable, CustomStringConvertible {
        /// The name of the file; empty if the problem is not in one file.
        public var file: String
        /// The line, beginning with 1; 0 if the problem is about the whole file.
        public var line: Int
        /// The column in Unicode scalars, beginning with 1.
        public var column: Int
        /// Names the field, what was found, and what is allowed.
        public var message: String

        public init(file: String, line: Int, column: Int, message: String) {
            self.file = file
            self.line = line
            self.column = column
            self.message = message
        }

        init(file: String, at position: Position? = nil, _ message: String) {
            self.init(file: file, line: position?.line ?? 0, column: position?.column ?? 0, message: message)
        }

        public var description: String {
            line > 0 ? "\(file):\(line):\(column): \(message)" : file.isEmpty ? message : "\(file): \(message)"
        }
    }

    /// The first problems in the order of the file: at least one, at most ``maximumProblems``.
    public var problems: [Problem]
    /// The number of further problems.
    public var omitted: Int
    /// Whether the text could not be parsed at all: it is not JSON or YAML, or is too large.
    public var isMalformed: Bool

    /// The maximum number of problems in one error.
    public static let maximumProblems = 20

    public init(problems: [Problem], omitted: Int = 0, isMalformed: Bool = false) {
        precondition(!problems.isEmpty, "an error without a problem")
        self.problems = problems
        self.omitted = omitted
        self.isMalformed = isMalformed
    }

    /// A text that cannot be read or parsed.
    init(file: String, at position: Position? = nil, _ message: String) {
        self.init(problems: [Problem(file: file, at: position, message)], isMalformed: true)
    }

    /// The problems, one on each line.
    public var description: String {
        var lines = problems.map(\.description)
        if omitted > 0 { lines.append("… and \(omitted) more") }
        return lines.joined(separator: "\n")
    }
}
