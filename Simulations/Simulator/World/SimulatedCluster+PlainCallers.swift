package import MillraceAccounts
import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots

/// Callers at nodes that can use any rule, for a user's workload or recording. No ledger follows their keys.
extension SimulatedCluster {
    /// What these callers wait for, by the numbers of their requests.
    struct PlainCallers {
        fileprivate var decisions: [UInt64: (Decision) -> Void] = [:]
        fileprivate var slots: [UInt64: (SlotAnswer) -> Void] = [:]
        fileprivate var lists: [UInt64: (PlainAnswer) -> Void] = [:]
        fileprivate var lastNumber: UInt64 = PlainCallers.numbers.lowerBound

        static let numbers: Range<UInt64> = 1 << 60..<1 << 61

        fileprivate mutating func number() -> UInt64 {
            lastNumber += 1
            return lastNumber
        }
    }

    /// The bucket or account of a key by the rules that a node has. A plan that the rule lacks counts as none.
    package func bucket(_ i: Int, rule: String, key: String, plan: String?) -> RequestedBucket? {
        guard let bucket = bucket(i, rule: rule, key: key) else { return nil }
        return plan.flatMap { nodes[i].process?.directory?.bucket(bucket, plan: $0) } ?? bucket
    }

    /// Asks a node for tokens. If it is down or dies, `heard` is never called.
    package func ask(
        _ i: Int, for cost: Int64, from bucket: RequestedBucket, key: String, heard: @escaping (Decision) -> Void
    ) {
        whenAwake(i) { [unowned self] caller in
            var bucket: RequestedBucket = bucket
            bucket.listsLimits = true
            leaveOutOfBooks(bucket, key: key, in: caller.directory)
            let call = Call(taking: cost, from: bucket, key: Array(key.utf8))
            switch submit(call.numbered(plainCallers.number()), to: caller.store, now: clock(of: caller)) {
            case .answered(let answer): heard(answer.decision)
            case .pending(let request):
                plainCallers.decisions[request.number] = heard
                submit([request], by: caller)
            }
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
    package func change(keys request: KeyRequest, at i: Int) {
        whenAwake(i) { [unowned self] _ in
            let number: UInt64 = plainCallers.number()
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

    /// Takes, renews or gives back a slot.
    func ask(_ i: Int, _ request: SlotRequest, heard: @escaping (SlotAnswer) -> Void) {
        whenAwake(i) { [unowned self] _ in
            let (number, spare) = (plainCallers.number(), drawSlotID(i))
            plainCallers.slots[number] = heard
            act(i) { runtime, now in runtime.submit(request, number: number, spare: spare, now: now) }
        }
    }

    /// Takes the answers for these callers out of a node's outputs.
    func answerPlainCallers(from process: SimulatedNode.Process) {
        guard plainCallers.lastNumber > PlainCallers.numbers.lowerBound else { return }
        for decided in process.outputs.decided {
            plainCallers.decisions.removeValue(forKey: decided.number)?(decided.decision)
        }
        for (number, answer) in process.outputs.slotAnswers { plainCallers.slots.removeValue(forKey: number)?(answer) }
        for (_, number, answer) in process.outputs.plainAnswers {
            plainCallers.lists.removeValue(forKey: number)?(answer)
        }
        process.outputs.decided.removeAll { PlainCallers.numbers.contains($0.number) }
        process.outputs.slotAnswers.removeAll { PlainCallers.numbers.contains($0.0) }
        process.outputs.keyAnswers.removeAll { PlainCallers.numbers.contains($0.0) }
    }

    private func whenAwake(_ i: Int, _ body: @escaping (Caller) -> Void) {
        if let caller = caller(at: i) { return body(caller) }
        guard nodes[i].process != nil, nodes[i].pausedUntil > time else { return }
        after(nodes[i].pausedUntil - time) { $0.whenAwake(i, body) }
    }

    private func leaveOutOfBooks(_ bucket: RequestedBucket, key: String, in directory: RuleDirectory) {
        guard quotaCallers.buckets.insert(bucket.id).inserted, bucket.ruleIndex >= 0 else { return }
        for rate in directory.rates(ofRule: Int(bucket.ruleIndex), key: Array(key.utf8)) {
            quotaCallers.buckets.insert(rate.id)
            books.tokensComeBack(to: rate.id)
        }
    }
}
