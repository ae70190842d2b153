import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// The journal's reader, and callers with ids. Some undo each call that ends without a verdict, and some others. The
/// rest undo nothing, like a proxy or a program that ends, and rely on the nodes to withdraw their attempts.
///
/// Half of the ids are automatic. A proxy copies some of their calls, and their releases are late, lost or repeated.
final class JournalDriver {
    /// One invocation, and what its caller was told.
    final class BilledCall {
        let id: String
        let key: [UInt8]
        let cost: Int64
        let isAutomatic: Bool
        /// Whether an attempt has ended without a verdict.
        var isInDoubt: Bool = false
        var isAdmitted: Bool = false
        /// The nodes that have answered an attempt with 503.
        var failedAt: [SimulatedCluster.Caller] = []
        /// What its lines may add up to. Nobody knows that while its caller waits, or if its caller has died.
        var possibleBills: [Int64]

        init(id: String, key: String, cost: Int64, isAutomatic: Bool) {
            (self.id, self.key, self.cost, possibleBills) = (id, Array(key.utf8), cost, [0, cost])
            self.isAutomatic = isAutomatic
        }

        var idempotencyKey: IdempotencyKey { isAutomatic ? IdempotencyKey(id)!.automatic : IdempotencyKey(id)! }

        var labels: [String: String] { ["order": id] }
    }

    private unowned let cluster: SimulatedCluster
    /// Callers make no attempt after this time.
    private let end: Int64
    private(set) var law = JournalLaw()
    /// The first thing that was wrong with the lines.
    private(set) var fault: (what: String, time: Int64)?
    private(set) var calls: [BilledCall] = []

    private static let second: Int64 = Tariff.second

    /// Makes calls during the next `duration` nanoseconds, and reads until the run ends.
    init(_ cluster: SimulatedCluster, for duration: Int64) {
        (self.cluster, end) = (cluster, cluster.time + duration + 2 * JournalDriver.second)
        law.newRules = Set(cluster.options.rules.map(\.name))
        for number in 0..<90 {
            let call = BilledCall(
                id: "order-\(number)", key: "quota-billed-\(number % 3)", cost: within(1...5),
                isAutomatic: number % 2 == 1)
            calls.append(call)
            cluster.after(within(0...duration)) { [self] _ in
                (number < 30 ? attempt : attemptWithoutUndo)(call, within(0...2))
            }
        }
        keepReading()
    }

    /// What a call's lines may add up to at the end of the run.
    func possibleBills(of call: BilledCall) -> [Int64] {
        // A jump of the wall clocks may make its row final, and a replay needs memory to be withdrawn.
        let mayStay: Bool =
            !call.failedAt.allSatisfy(cluster.isAlive) || cluster.options.keyMemory != nil
            || cluster.marks[.majorityJumped] + cluster.marks[.wallClockLeap] > 0
        return call.possibleBills + (mayStay && !call.failedAt.isEmpty ? [call.cost] : [])
    }

    private func within(_ range: ClosedRange<Int64>) -> Int64 { cluster.draws.within(range, .journal) }

    private var anyNode: Int { cluster.draws.below(cluster.nodes.count, .journal) }

    // MARK: The reader

    private func keepReading() {
        cluster.after(within(1...JournalDriver.second)) { [self] cluster in
            read()
            if let cursor = law.cursor, let node = cluster.caller(at: anyNode)?.node {
                cluster.act(node) { runtime, now in runtime.acknowledgeJournal(through: cursor, number: 0, now: now) }
            }
            keepReading()
        }
    }

    /// Reads the new lines at all nodes. They must be the same, as far as each node has them.
    func read() {
        let pages: [JournalPage] = cluster.living.compactMap { node in
            let answer = cluster.nodes[node].process!.runtime.journal(after: law.cursor, top: JournalPage.maximumTop)
            return if case .page(let page) = answer, page.count > 0 { page } else { nil }
        }
        guard let newest = pages.max(by: { $0.next.count < $1.next.count }) else { return }
        for entry in cluster.trace.keeps ? newest.entries : [] {
            cluster.trace.annotate(
                "line", at: cluster.time, [("number", .int(Int64(entry.number))), ("what", .text(entry.line.summary))])
        }
        let all: [JournalPage.Entry] = pages.flatMap(\.entries)
        let differs: Bool = Set(all).count > Set(all.map(\.number)).count
        let what: String? = differs ? "two nodes have different lines with one number" : law.add(newest)
        let isLent: Bool = all.contains { $0.line.kind == .borrow && $0.line.rule == Tariff.meter.name }
        fault = fault ?? (isLent ? "a meter has lent tokens" : what).map { ($0, cluster.time) }
    }

    // MARK: The callers

    private func taking(_ permit: JointCall.Permit) -> Call {
        Call(taking: permit.cost, from: permit.bucket, key: permit.key, within: 0)
    }

    private func attemptWithoutUndo(_ call: BilledCall, triesLeft: Int64) {
        let earlier: [Int64] = call.possibleBills
        call.possibleBills = [0, call.cost]
        let isSent: Bool = send(call, taking) { [self] decided, caller in
            call.isAdmitted = decided.decision.isAllowed
            call.possibleBills = [call.isAdmitted ? call.cost : 0]
            guard decided.decision.outcome == .unavailable else { return }
            call.failedAt.append(caller)
            if triesLeft > 0 { cluster.after(1) { [self] _ in attemptWithoutUndo(call, triesLeft: triesLeft - 1) } }
        }
        if !isSent { call.possibleBills = earlier }
    }

    private func attempt(_ call: BilledCall, triesLeft: Int64) {
        if call.isAutomatic, within(0...1) == 0 { _ = send(call, taking) { _, _ in } }
        let isSent: Bool = send(call, taking) { [self] decided, _ in
            switch decided.decision.outcome {
            case .unavailable where triesLeft > 0:
                call.isInDoubt = true
                cluster.after(1) { [self] _ in attempt(call, triesLeft: triesLeft - 1) }
            case .unavailable, .limited: undo(call)
            case .allowed:
                (call.isAdmitted, call.possibleBills) = (true, [call.cost])
                if within(0...3) == 0 {
                    undo(call)
                } else if call.isAutomatic, !call.isInDoubt {
                    for _ in 0..<within(0...2) { release(call) }
                }
            }
        }
        if !isSent { undo(call) }
    }

    private func release(_ call: BilledCall) {
        cluster.after(within(0...1) == 0 ? 1 : within(1...JournalDriver.second)) { [self] cluster in
            guard let node = cluster.caller(at: anyNode)?.node else { return }
            cluster.act(node) { runtime, now in runtime.release([call.idempotencyKey], now: now) }
        }
    }

    private func undo(_ call: BilledCall) {
        cluster.after(within(1...JournalDriver.second / 2)) { [self] cluster in
            guard cluster.time < end else { return }
            call.possibleBills = [0, call.cost]
            let undoing = { Call(undoing: [$0], key: call.idempotencyKey, attempt: Attempt(call.id)!) }
            let isSent: Bool = send(call, undoing) { [self] decided, _ in
                guard let outcome = decided.joint?.undo else { return undo(call) }
                // A jump of the wall clocks may have made its row final.
                call.possibleBills = outcome == .final ? [call.cost] : [0]
                if outcome == .undone { cluster.marks.reach(call.isAdmitted ? .undone : .undoneAfterFault) }
            }
            if !isSent { undo(call) }
        }
    }

    /// Returns false if the chosen node takes no calls, or if it is too late.
    private func send(
        _ call: BilledCall, _ make: (JointCall.Permit) -> Call,
        heard: @escaping (Holder.Decided, SimulatedCluster.Caller) -> Void
    ) -> Bool {
        guard cluster.time < end, let caller = cluster.caller(at: anyNode),
            let bucket = Tariff.ample.bucket(key: call.key, plan: nil, in: caller.directory)
        else { return false }
        let note = try! CallNote(
            id: Array(call.id.utf8), labels: call.labels.map { (Array($0.key.utf8), Array($0.value.utf8)) })
        let request: PendingRequest = make(JointCall.Permit(bucket: bucket, key: call.key, cost: call.cost))
            .idempotent(by: call.idempotencyKey).attempted(as: Attempt(call.id)).noted(note).request
        let asked = QuotaLedger.Request(cost: call.cost, plan: nil, caller: caller.node!, asked: cluster.time)
        cluster.submit(request, for: asked, by: caller) { heard($0, caller) }
        return true
    }
}
