/// The commands between `MULTI` and `EXEC`.
package struct Transaction {
    /// The maximum length of all commands as they are sent, in bytes.
    package static let maximumBytes = 1 << 20

    /// The commands as they were sent, one after the other.
    private(set) var commands: [UInt8] = []
    private(set) var count = 0
    /// Whether a command was refused, so that none may be executed.
    private(set) var isAborted = false

    /// How many keys its commands have at most, while all of them can go to the log together.
    private(set) var keyCount: Int? = 0
    private var hasPlainCommand: Bool = false

    /// The maximum number of keys of a transaction that the log executes in one step.
    package static let maximumKeys: Int = 7_000

    /// Whether the log executes it in one step.
    var isOneStep: Bool { hasPlainCommand && keyCount != nil }

    /// Notes what a queued script does; nil if that is not known.
    mutating func note(_ script: RecognisedScript?) {
        switch script {
        case .known(let place):
            keyCount? += KnownScript.all[place].operationCount
            hasPlainCommand = true
        case .call(let script): note(script.command, arguments: CommandParser.maximumArguments - 1)
        case .counter: note(.incr, arguments: 1)
        case nil: keyCount = nil
        }
    }

    /// Notes what any other queued command does.
    mutating func note(_ command: CommandName, arguments: Int) {
        guard command.isPlain || [.increx, .select, .ping, .echo].contains(command) else {
            keyCount = nil
            return
        }
        keyCount? += command.keys?.last == -1 ? arguments : 1
        hasPlainCommand = hasPlainCommand || command.isPlain
    }

    /// Adds a command. False if there is no room for it.
    mutating func add(_ command: UnsafeRawBufferPointer) -> Bool {
        if isAborted { return true }
        guard commands.count + command.count <= Transaction.maximumBytes else { return false }
        commands += command
        count += 1
        return true
    }

    mutating func abort() { (commands, count, isAborted) = ([], 0, true) }
}
