/// `MULTI`, `EXEC` and `DISCARD`.
///
/// `EXEC` executes the commands in order, like a pipeline. Commands of other clients may come in between, since the
/// keys may have different owners.
extension Session {
    /// Handles a command that comes after `MULTI`.
    mutating func handleInTransaction(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        switch command {
        case .multi: refuse(.badArguments, "ERR MULTI calls can not be nested")
        case .discard:
            transaction = nil
            reply { $0.simple("OK") }
        case .exec:
            guard let ended = transaction.take(), !ended.isAborted else {
                return reply { $0.error("EXECABORT Transaction discarded because of previous errors.") }
            }
            reply { $0.array(count: ended.count) }
            unexecuted = ended.commands[...]
        // They have several replies, which would not fit into the one of `EXEC`.
        case _ where command.changesSubscriptions: reject(.badArguments, "ERR Command not allowed inside a transaction")
        default:
            guard transaction?.add(bytes) == true else {
                return reject(
                    .badArguments,
                    "ERR a transaction may have at most \(Transaction.maximumBytes) bytes of commands; split it")
            }
            reply { $0.simple("QUEUED") }
        }
    }

    /// Executes the next command of `EXEC`. It takes them one by one, so that the limits for waiting replies hold.
    mutating func continueTransaction() {
        let commands = unexecuted
        let length = commands.withUnsafeBytes { execute(stored: $0) }
        unexecuted = length < commands.count ? commands.dropFirst(length) : []
    }
}
