import MillraceBasics

/// `SUBSCRIBE` and its relatives. Clients may name any channel, but only a new primary causes messages.
extension Session {
    /// Whether the client could not tell replies from messages, so that it may send only a few commands.
    var onlyListens: Bool { !subscriptions.isEmpty && output.version == .resp2 }

    mutating func subscribe(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        let entries = namedEntries(arePatterns: command == .patternSubscribe, bytes)
        var trial = subscriptions
        guard entries.allSatisfy({ trial.add($0) }) else {
            return fail(
                "ERR a connection may subscribe to \(Subscriptions.maximumCount) channels with names of up to "
                    + "\(Subscriptions.maximumNameBytes) bytes; only +switch-master, +sdown and -sdown have messages")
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
        let messages: [(Subscriptions.Entry, String, String)] = events(of: move).flatMap { channel, text in
            subscriptions.matching(channel).map { ($0, channel, text) }
        }
        guard !messages.isEmpty, !isEnding else { return true }
        guard !isOutputFull, unexecuted.isEmpty else { return false }
        reply { output in
            for (entry, channel, text) in messages {
                output.push(count: entry.isPattern ? 4 : 3)
                output.bulk(entry.isPattern ? "pmessage" : "message")
                if entry.isPattern { entry.name.withUnsafeBytes { output.bulk($0) } }
                output.bulk(channel)
                output.bulk(text)
            }
        }
        return true
    }

    /// Some clients ask for the primary again only after `+sdown`. So that waits until there is a successor.
    private func events(of move: SentinelView.Move) -> [(channel: String, text: String)] {
        let (old, new) = (address(of: move.from), address(of: move.to))
        let (from, to) = ("\(old.host) \(old.port)", "\(new.host) \(new.port)")
        var events: [(channel: String, text: String)] = []
        for name in options.sentinelNames {
            if old != new { events.append(("+sdown", "master \(name) \(from)")) }
            events.append(("+switch-master", "\(name) \(from) \(to)"))
            events.append(("-sdown", "master \(name) \(to)"))
        }
        return events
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
