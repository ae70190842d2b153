package import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

/// The way of plain commands to the log and back.
///
/// A connection has one list under way, and gathers the next meanwhile, so its commands keep their order. A list waits
/// for the connection's earlier `INCREX`, and later ones join it.
extension Session {
    var hasPlainCommands: Bool { !gathered.isEmpty || !sent.isEmpty }

    /// Whether a `DEL` has yet to reset token buckets. Requests to buckets wait for that.
    var hasResets: Bool { !gathered.resets.isEmpty }

    /// Whether the arguments at these places can be keys of plain commands. If not, it adds an error.
    mutating func acceptsKeys(_ places: Range<Int>, _ bytes: UnsafeRawBufferPointer) -> Bool {
        for i in places where !isShortEnough(parser.argument(i, in: bytes), prefixBytes: database.prefix.count) {
            noteUnsupported(.key, Session.text(parser.argument(0, in: bytes)).lowercased())
            return false
        }
        guard directory == nil else { return true }
        refuse(.starting, Decision.Cause.starting.errorText)
        return false
    }

    /// The command for a key that was accepted.
    mutating func command(_ action: PlainCommand.Action, key: UnsafeRawBufferPointer) -> PlainCommand {
        var command = PlainCommand(action, key: .none)
        withStoredKey(key) { session, key in
            command.key = session.directory!.bucket(window: .look, key: key.bytes).id
            guard let colon = key.firstIndex(of: UInt8(ascii: ":")) else { return }
            var hash = FNV1a()
            for i in 0..<colon { hash.combine(UInt64(key[i])) }
            command.group = max(1, UInt32(truncatingIfNeeded: hash.value ^ hash.value >> 32))
        }
        return command
    }

    /// Adds the same action for the keys at these places, and one reply for all. A script's `steps` go first.
    mutating func gather(
        _ action: PlainCommand.Action, after steps: [PlainCommand] = [], keys: Range<Int> = 1..<2, _ reply: PlainReply,
        _ bytes: UnsafeRawBufferPointer
    ) {
        guard acceptsKeys(keys, bytes) else { return }
        if !steps.isEmpty { gathered.commands += steps }
        for i in keys {
            let key: UnsafeRawBufferPointer = parser.argument(i, in: bytes)
            let command: PlainCommand = command(action, key: key)
            switch action {
            case .read: track(key)
            case .deleteGroup: gathered.scans = true
            case .delete where gathered.deletedKeys.insert(command.key).inserted:
                gathered.resets.append((database.prefix + key, gathered.commands.count))
                gathered.textBytes += key.count
            default: break
            }
            gathered.commands.append(command)
        }
        counts.add(.submitted)
        gather(reply)
    }

    mutating func gather(_ reply: PlainReply) {
        if case .bytes(let bytes) = reply { gathered.textBytes += bytes.count }
        if gathered.isEmpty || gathered.replies.last?.place != replies.last { replies.append(.counting) }
        gathered.replies.append(PlainList.Awaited(reply: reply, place: replies.last!, version: output.version))
    }

    /// The commands that are due for the log; pass their answer to ``answered(_:)``. It can add to ``requests``.
    package mutating func takePlainCommands() -> [PlainCommand]? {
        guard !gathered.isEmpty, sent.isEmpty, hasResets ? undecided.isEmpty : undecided.windowCount == 0 else {
            return nil
        }
        swap(&gathered, &sent)
        if !sent.resets.isEmpty, let directory {
            deletion = Deletion(
                keys: sent.resets.map(\.key), in: directory, connection: number,
                place: sent.replies[0].place)
            startDeletion()
        }
        return sent.commands
    }

    /// Handles the answer to the list that is under way.
    package mutating func answered(_ answer: PlainAnswer) {
        guard !sent.isEmpty, sent.answer == nil else { return counts.add(.strayDecisions) }
        sent.answer = answer
        completePlainList()
    }

    mutating func completePlainList() {
        guard let answer = sent.answer, sent.resets.isEmpty || sent.deletion != nil else { return }
        var (results, failure): ([PlainResult], Decision.Cause?) = ([], nil)
        switch answer {
        case .unavailable(let cause): failure = cause
        case .results(let all):
            results = all
            for (i, reset) in sent.resets.enumerated() where sent.deletion?.hasFound(i) == true {
                results[reset.command].kind = .other
            }
        }
        writeReplies()
        let version: ProtocolVersion = output.version
        var (first, mark): (Int, Int) = (0, output.count)
        for (i, awaited) in sent.replies.enumerated() {
            output.version = awaited.version
            write(awaited.reply, results, first: first, failure: failure)
            first += awaited.reply.resultCount
            guard i + 1 == sent.replies.count || sent.replies[i + 1].place != awaited.place else { continue }
            // Replies that nothing is ahead of are in the right place already.
            replies[awaited.place] = .bytes(replies.first == awaited.place ? [] : output.cut(from: mark))
            mark = output.count
        }
        output.version = version
        sent.removeAll()
    }

    private mutating func write(_ reply: PlainReply, _ results: [PlainResult], first: Int, failure: Decision.Cause?) {
        if reply.resultCount > 0,
            let cause = failure ?? sent.deletion?.failure, failure != nil || sent.commands[first].action == .delete
        {
            counts.add(cause.counter)
            return output.error(failure == nil ? cause.errorText : cause.errorTextForLog)
        }
        if case .increment = reply { counts.add(results[first].isDone ? .allowed : .limited) }
        reply.write(results, of: sent.commands, first: first, to: &output)
    }
}
