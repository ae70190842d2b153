/// The reason why a node cannot start or must stop. The text says what to do. The code is the process's exit code
/// (docs/reference/commands.md).
public struct StartFailure: Error, Equatable, Sendable, CustomStringConvertible {
    public struct Code: Hashable, Sendable {
        public let exitCode: Int32

        /// The command failed.
        public static let failed = Code(exitCode: 1)
        /// The command's options do not fit.
        public static let usage = Code(exitCode: 64)
        /// A bug in Millrace.
        public static let bug = Code(exitCode: 70)
        /// The disk failed.
        public static let disk = Code(exitCode: 74)
        /// A port or a name is not available, which may pass by itself.
        public static let temporary = Code(exitCode: 75)
        /// Wrong configuration.
        public static let configuration = Code(exitCode: 78)
        /// The log is damaged.
        public static let corrupted = Code(exitCode: 79)
    }

    public var code: Code
    public var description: String

    public init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }
}
