/// The commands between `MULTI` and `EXEC`.
package struct Transaction {
    /// The maximum length of all commands as they are sent, in bytes.
    package static let maximumBytes = 1 << 20

    /// The commands as they were sent, one after the other.
    private(set) var commands: [UInt8] = []
    private(set) var count = 0
    /// Whether a command was refused, so that none may be executed.
    private(set) var isAborted = false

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
