/// The maximum sizes of a command. A command that declares more is refused before its bytes arrive.
public struct ParserLimits: Equatable, Sendable {
    /// The maximum number of arguments, including the name; at most ``CommandParser/maximumArguments``.
    public var arguments: Int
    /// The maximum length of one argument, in bytes.
    public var bulk: Int
    /// The maximum length of a whole command as it is sent, in bytes.
    public var command: Int
    /// The maximum length of an inline command with its line end, in bytes.
    public var inline: Int
    /// Whether these limits apply to clients that have not logged in. Errors then say so.
    public var isBeforeAuthentication: Bool

    public init(arguments: Int, bulk: Int, command: Int, inline: Int, isBeforeAuthentication: Bool = false) {
        precondition(
            arguments <= CommandParser.maximumArguments, "at most \(CommandParser.maximumArguments) arguments fit")
        precondition(command <= Int(UInt32.max) / 2, "offsets within a command have 32 bits")
        self.arguments = arguments
        self.bulk = bulk
        self.command = command
        self.inline = inline
        self.isBeforeAuthentication = isBeforeAuthentication
    }

    /// The limits for clients that have logged in, or do not have to. A request for tokens has 5 KB at most. Somewhat
    /// longer keys are still read, so that the error can say what is wrong.
    public static let standard = ParserLimits(
        arguments: CommandParser.maximumArguments, bulk: 16 << 10, command: 64 << 10, inline: 16 << 10)

    /// The limits for clients that must log in first: enough for `HELLO` and `AUTH`.
    public static let beforeAuthentication = ParserLimits(
        arguments: 10, bulk: 4 << 10, command: 8 << 10, inline: 8 << 10, isBeforeAuthentication: true)
}
