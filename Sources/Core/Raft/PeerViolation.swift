/// An error for a message that no correct node of this cluster could have sent.
///
/// Close the connection and tell an operator. The cause is a wrong configuration, a disk that lost what it had synced,
/// or a bug.
///
/// The message that caused it has changed neither the log nor the vote; it may have raised the term.
public struct PeerViolation: Error, Equatable, CustomStringConvertible {
    /// A kind of violation. There may be more in later versions.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        public let description: String

        /// The message is for another node, or from a node that is not a voter.
        public static let misaddressed = Code(description: "misaddressed")
        /// Parts of the message contradict each other, or a number is impossible.
        public static let malformed = Code(description: "malformed")
        /// Larger than a limit of this node's configuration.
        public static let tooLarge = Code(description: "tooLarge")
        /// Two nodes claim to lead the same term.
        public static let twoLeaders = Code(description: "twoLeaders")
        /// It contradicts an entry that is known to be committed.
        public static let committedConflict = Code(description: "committedConflict")
        /// It acknowledges or commits entries that the other side does not have.
        public static let unknownEntries = Code(description: "unknownEntries")
        /// The pieces of a snapshot do not add up to what was announced.
        public static let corruptSnapshot = Code(description: "corruptSnapshot")
    }

    /// The kind of violation, for programs.
    public let code: Code
    /// What happened and what to check, for operators.
    public let message: String

    /// A violation by another node.
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { "\(code): \(message)" }
}
