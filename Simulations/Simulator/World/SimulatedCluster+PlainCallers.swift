package import MillraceAccounts
import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots

/// Callers that can use any rule, for a user's workload or recording. No ledger follows their keys.
extension SimulatedCluster {
    /// What these callers wait for, by the numbers of their requests.
    struct PlainCallers {
        fileprivate var decisions: [UInt64: (Call.Answer) -> Void] = [:]
        fileprivate var keys: [UInt64: (KeyAnswer) -> Void] = [:]
        fileprivate var slots: [UInt64: (SlotAnswer) -> Void] = [:]
        fileprivate var lists: [UInt64: (PlainAnswer) -> Void] = [:]
        fileprivate var lastNumber: UInt64 = PlainCallers.numbers.lowerBound

        static let numbers: Range<UInt64> = 1 << 60..<1 << 61

        fileprivate mutating func number() -> UInt64 {
            lastNumber += 1
            return lastNumber
        }
    }

    /// The bucket or account of a key by the rules that a node has.
    package func bucket(_ i: Int, rule: String, key: String, plan: String?) -> RequestedBucket? {
        nodes[i].process?.directory?.bucket(rule: rule, key: key, plan: plan)
    }

    /// Asks a node for tokens. If it is down or dies, `heard` is never called.
    package func ask(
        _ i: Int, for cost: Int64, from bucket: RequestedBucket, key: String, heard: @escaping (Decision) -> Void
    ) {
        whenAwake(i) { [unowned self] caller in
            var bucket: RequestedBucket = bucket
            bucket.listsLimits = true
            leaveOutOfBooks(bucket, key: key, in: caller.directory)
            submit(Call(taking: cost, from: bucket, key: Array(key.utf8)), by: caller) { heard($0.decision) }
        }
    }

    /// Makes a call at a node or an embedded client. Its keys must have been left out of the books.
    func submit(_ call: Call, by caller: Caller, heard: @escaping (Call.Answer) -> Void) {
        switch submit(call.numbered(plainCallers.number()), to: caller.store, now: clock(of: caller)) {
        case .answered(let answer): heard(answer)
        case .pending(let request):
            plainCallers.decisions[request.number] = heard
            submit([request], by: caller)
        }
    }

    /// Charges a key for tokens that it has used.
    package func charge(_ i: Int, _ cost: Int64, to bucket: RequestedBucket, key: String) {
        whenAwake(i) { [unowned self] caller in
            leaveOutOfBooks(bucket, key: key, in: caller.directory)
            let request = Call(charging: cost, to: bucket, key: Array(key.utf8)).numbered(plainCallers.number()).request
            submit([request], by: caller)
        }
    }

    /// Changes keys, as an operator does.
    package func change(keys request: KeyRequest, at i: Int) { submit(request, at: i) { _ in } }

    /// Reads or changes keys. If the node is down or dies, `heard` is never called.
    func submit(_ request: KeyRequest, at i: Int, heard: @escaping (KeyAnswer) -> Void) {
        whenAwake(i) { [unowned self] _ in
            let number: UInt64 = plainCallers.number()
            plainCallers.keys[number] = heard
            act(i) { runtime, now in runtime.submit(request, number: number, by: .unknown, now: now) }
        }
    }

    /// Sends Redis's plain commands to a node. If it is down or dies, `heard` is never called.
    package func execute(_ commands: [PlainCommand], at i: Int, heard: @escaping (PlainAnswer) -> Void) {
        whenAwake(i) { [unowned self] _ in
            let number: UInt64 = plainCallers.number()
            plainCallers.lists[number] = heard
            act(i) { runtime, now in runtime.submit(commands, sink: 0, number: number, now: now) }
        }
    }

    /// Takes, renews or gives back a slot at a node.
    func submit(_ request: SlotRequest, by caller: Caller, heard: @escaping (SlotAnswer) -> Void) {
        let (number, spare) = (plainCallers.number(), drawSlotID(caller.node!))
        plainCallers.slots[number] = heard
        act(caller.node!) { runtime, now in runtime.submit(request, number: number, spare: spare, now: now) }
    }

    /// Takes the answers for these callers out of a node's outputs.
    func answerPlainCallers(from process: SimulatedNode.Process) {
        guard plainCallers.lastNumber > PlainCallers.numbers.lowerBound else { return }
        if !process.outputs.decided.isEmpty {
            process.outputs.decided = process.outputs.decided.filter { !answerPlainCaller($0) }
        }
        if !process.outputs.slotAnswers.isEmpty {
            for (number, answer) in process.outputs.slotAnswers {
                plainCallers.slots.removeValue(forKey: number)?(answer)
            }
            process.outputs.slotAnswers.removeAll { PlainCallers.numbers.contains($0.0) }
        }
        if !process.outputs.keyAnswers.isEmpty {
            for (number, answer) in process.outputs.keyAnswers {
                plainCallers.keys.removeValue(forKey: number)?(answer)
            }
            process.outputs.keyAnswers.removeAll { PlainCallers.numbers.contains($0.0) }
        }
        for (_, number, answer) in process.outputs.plainAnswers {
            plainCallers.lists.removeValue(forKey: number)?(answer)
        }
    }

    /// Takes the decision for such a caller; false if it is for another one.
    func answerPlainCaller(_ decided: Holder.Decided) -> Bool {
        guard PlainCallers.numbers.contains(decided.number) else { return false }
        plainCallers.decisions.removeValue(forKey: decided.number)?(Call.Answer(decided.decision, joint: decided.joint))
        return true
    }

    private func whenAwake(_ i: Int, _ body: @escaping (Caller) -> Void) {
        if let caller = caller(at: i) { return body(caller) }
        guard nodes[i].process != nil, nodes[i].pausedUntil > time else { return }
        after(nodes[i].pausedUntil - time) { $0.whenAwake(i, body) }
    }

    /// Keeps ledgers and invariants from following a key.
    func leaveOutOfBooks(_ bucket: RequestedBucket, key: String, in directory: RuleDirectory) {
        guard quotaCallers.buckets.insert(bucket.id).inserted, bucket.ruleIndex >= 0 else { return }
        for rate in directory.rates(ofRule: Int(bucket.ruleIndex), key: Array(key.utf8)) {
            quotaCallers.buckets.insert(rate.id)
            books.tokensComeBack(to: rate.id)
        }
    }
}

extension RuleDirectory {
    /// The bucket or account of a key. A plan that the rule lacks counts as none.
    func bucket(rule: String, key: String, plan: String?) -> RequestedBucket? {
        let (name, bytes) = (Array(rule.utf8), Array(key.utf8))
        guard let own = bucket(rule: name.span.bytes, key: bytes.span.bytes) else { return nil }
        return plan.flatMap { bucket(own, plan: $0) } ?? own
    }
}
