import MillraceAccounts
import MillraceLimiterCore

/// Redis's own commands for counters that expire. Such a counter is a window that the caller brings.
extension Session {
    /// `INCREX key [option ...]`
    mutating func increment(_ bytes: UnsafeRawBufferPointer) {
        let increment: Increment
        do throws(CommandFault) {
            increment = try Increment(IncrementOptions(parser, bytes))
        } catch {
            return refuse(.badArguments, "ERR \(error.text)")
        }
        guard !hasPlainCommands else {
            let (window, cost) = increment.isTooLarge ? (.look, 0) : (increment.window, increment.cost)
            return gather(.increment(window, cost: cost), .increment, bytes)
        }
        withStoredKey(parser.argument(1, in: bytes)) { session, key in
            guard !increment.isTooLarge else {
                let window: RequestedBucket = session.directory!.bucket(window: .look, key: key.bytes)
                return session.submit(to: window, key: key, cost: .max, form: .increment)
            }
            let window: RequestedBucket = session.directory!.bucket(window: increment.window, key: key.bytes)
            let counter: WindowCounter? = session.decideHere(
                window, key: key, cost: increment.cost, drift: session.directory!.drift
            ) { WindowCounter($0, cost: increment.cost) }
            guard let counter else {
                return session.submit(to: window, key: key, cost: increment.cost, form: .increment)
            }
            if session.replies.isEmpty {
                session.output.increment(value: counter.value, added: counter.added)
            } else {
                session.replies.append(.increment(value: counter.value, added: counter.added))
            }
        }
    }

    /// Answers a plain command that earlier releases had, while some nodes run one of those. False for any other.
    mutating func answerBeforeUpgrade(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) -> Bool {
        switch command {
        case .get: look(for: .value, bytes)
        case .ttl: look(for: .secondsLeft, bytes)
        case .pttl: look(for: .millisecondsLeft, bytes)
        case .del, .unlink: delete(bytes)
        default: return false
        }
        return true
    }

    private mutating func look(for form: AwaitedDecision.Form, _ bytes: UnsafeRawBufferPointer) {
        track(parser.argument(1, in: bytes))
        withStoredKey(parser.argument(1, in: bytes)) { session, key in
            session.submit(
                to: session.directory!.bucket(window: .look, key: key.bytes), key: key, cost: 0, form: form)
        }
    }

    /// The reply to a command about a window, from the runtime's decision.
    mutating func windowReply(to awaited: AwaitedDecision, _ decision: Decision) -> ReplyQueue.Reply {
        let form: AwaitedDecision.Form = awaited.form
        guard decision.account?.limits.first?.previousUsed != PlainResult.wrongTypeMark else {
            return encoded { $0.error(PlainFailure.wrongType.errorText) }
        }
        let counter = WindowCounter(decision, cost: awaited.cost)
        if form == .increment { return .increment(value: counter.value, added: counter.added) }
        return encoded(in: awaited.version) { output in
            guard let left = counter.millisecondsLeft else {
                return form == .value ? output.null() : output.integer(-2)
            }
            if form == .value { return output.bulk(String(counter.value)) }
            output.integer(form == .secondsLeft ? (left + 500) / 1_000 : left)
        }
    }

    /// `DEL key [key ...]` and `UNLINK`
    private mutating func delete(_ bytes: UnsafeRawBufferPointer) {
        var keys: [[UInt8]] = []
        var seen: Set<[UInt8]> = []
        for i in 1..<parser.argumentCount {
            let key: UnsafeRawBufferPointer = parser.argument(i, in: bytes)
            guard isShortEnough(key, prefixBytes: database.prefix.count) else { return }
            let stored: [UInt8] = database.prefix + key
            if seen.insert(stored).inserted { keys.append(stored) }
        }
        guard let directory else { return refuse(.starting, Decision.Cause.starting.errorText) }
        counts.add(.submitted)
        deletion = Deletion(
            keys: keys, withWindows: true, in: directory, connection: number, place: replies.append(.deleting))
        startDeletion()
    }

    /// Submits the resets of a `DEL`, once all earlier requests are decided.
    mutating func startDeletion() {
        if undecided.isEmpty, let resets = deletion?.start() { requests += resets }
    }

    /// Handles the decision about one reset of a `DEL`. False if none waits for it.
    mutating func decided(reset number: UInt32, _ decision: Decision) -> Bool {
        guard deletion?.take(decision, number: number) == true else { return false }
        guard let complete = deletion, complete.isComplete else {
            startDeletion()
            return true
        }
        deletion = nil
        guard complete.withWindows else {
            sent.deletion = complete
            completePlainList()
            return true
        }
        if let cause = complete.failure {
            counts.add(cause.counter)
            replies[complete.place] = encoded { $0.error(cause.errorText) }
        } else {
            replies[complete.place] = encoded { $0.integer(Int64(complete.found)) }
        }
        return true
    }
}
