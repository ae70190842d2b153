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

    /// The reply to `INCREX`, from the runtime's decision.
    mutating func windowReply(to awaited: AwaitedDecision, _ decision: Decision) -> ReplyQueue.Reply {
        guard decision.account?.limits.first?.previousUsed != PlainResult.wrongTypeMark else {
            return encoded { $0.error(PlainFailure.wrongType.errorText) }
        }
        let counter = WindowCounter(decision, cost: awaited.cost)
        return .increment(value: counter.value, added: counter.added)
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
        sent.deletion = complete
        completePlainList()
        return true
    }
}
