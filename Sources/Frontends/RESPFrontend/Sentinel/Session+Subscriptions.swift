import Basics

/// `SUBSCRIBE` and its relatives. Clients may name any channel, but only `+switch-master` has messages.
extension Session {
    private static let switchChannel = "+switch-master"

    /// Whether the client could not tell replies from messages, so that it may send only a few commands.
    var onlyListens: Bool { !subscriptions.isEmpty && output.version == .resp2 }

    mutating func subscribe(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        let entries = namedEntries(arePatterns: command == .patternSubscribe, bytes)
        var trial = subscriptions
        guard entries.allSatisfy({ trial.add($0) }) else {
            return fail(
                "ERR a connection may subscribe to \(Subscriptions.maximumCount) channels with names of up to "
                    + "\(Subscriptions.maximumNameBytes) bytes; only \(Session.switchChannel) has messages")
        }
        for entry in entries {
            _ = subscriptions.add(entry)
            confirm(command, entry.name)
        }
    }

    mutating func unsubscribe(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        let arePatterns = command == .patternUnsubscribe
        var entries = namedEntries(arePatterns: arePatterns, bytes)
        if entries.isEmpty { entries = subscriptions.entries.filter { $0.isPattern == arePatterns } }
        if entries.isEmpty { confirm(command, nil) }
        for entry in entries {
            subscriptions.remove(entry)
            confirm(command, entry.name)
        }
    }

    /// Adds the messages about a new primary, if the client has subscribed to them. False if there is no room.
    package mutating func announce(_ move: SentinelView.Move) -> Bool {
        checkToken()
        let entries = subscriptions.matching(Session.switchChannel)
        guard !entries.isEmpty, !isEnding else { return true }
        guard !isOutputFull, unexecuted.isEmpty else { return false }
        let (from, to) = (address(of: move.from), address(of: move.to))
        reply { output in
            for entry in entries {
                output.push(count: entry.isPattern ? 4 : 3)
                output.bulk(entry.isPattern ? "pmessage" : "message")
                if entry.isPattern { entry.name.withUnsafeBytes { output.bulk($0) } }
                output.bulk(Session.switchChannel)
                output.bulk("\(SentinelView.name) \(from.host) \(from.port) \(to.host) \(to.port)")
            }
        }
        return true
    }

    private func namedEntries(arePatterns: Bool, _ bytes: UnsafeRawBufferPointer) -> [Subscriptions.Entry] {
        (1..<parser.argumentCount).map {
            Subscriptions.Entry(name: Array(parser.argument($0, in: bytes)), isPattern: arePatterns)
        }
    }

    private mutating func confirm(_ command: CommandName, _ name: [UInt8]?) {
        output.push(count: 3)
        output.bulk(command.text)
        if let name { name.withUnsafeBytes { output.bulk($0) } } else { output.null() }
        output.integer(Int64(subscriptions.entries.count))
    }
}
