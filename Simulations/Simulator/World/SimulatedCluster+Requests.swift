import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime

/// The callers of the nodes and the answers that they get.
extension SimulatedCluster {
    /// A request that waits for its decision.
    struct Asked {
        var question: Question
        var key: String
        var incarnation: UInt64
        var seen: Int?
    }

    /// A key under the rules that a node has. Load that asks for the same key again looks it up once.
    package struct KnownKey {
        let directory: RuleDirectory
        let bucket: RequestedBucket
        let ledger: Int
        let key: String
        let bytes: [UInt8]

        /// Whether the node is up and still has the rules by which this was looked up.
        package func isValid(at i: Int, _ cluster: SimulatedCluster) -> Bool {
            cluster.nodes[i].process?.directory === directory
        }

        package var terms: BucketTerms { bucket.terms }
    }

    /// The bucket of a key by the rules that a node has; nil if it does not know the rule.
    package func bucket(_ i: Int, rule: String, key: String) -> RequestedBucket? {
        let (name, key) = (Array(rule.utf8), Array(key.utf8))
        return nodes[i].process?.directory?.bucket(rule: name.span.bytes, key: key.span.bytes)
    }

    /// A bucket whose limit the caller supplies.
    package func bucket(_ i: Int, limit: Limit, key: String) -> RequestedBucket? {
        let key = Array(key.utf8)
        return nodes[i].process?.directory?.bucket(limit: limit, key: key.span.bytes)
    }

    /// Makes a request at a node. The node decides it from its allowances if it can; otherwise its home does. Returns
    /// the request's number, or nil if the node is down or does not know the rule.
    @discardableResult
    package func request(
        _ i: Int, rule: String, key: String, cost: Int64 = 1, wait: Int64 = 0, priority: Priority = .normal
    ) -> UInt64? {
        guard let known = known(i, rule: rule, key: key) else { return nil }
        return request(i, known, cost: cost, wait: wait, priority: priority)
    }

    @discardableResult
    package func request(_ i: Int, _ bucket: RequestedBucket, key: String, cost: Int64, wait: Int64 = 0) -> UInt64? {
        guard let directory = nodes[i].process?.directory else { return nil }
        return request(i, known(bucket, key, directory), cost: cost, wait: wait)
    }

    @discardableResult
    package func request(
        _ i: Int, _ known: KnownKey, cost: Int64, wait: Int64 = 0, priority: Priority = .normal
    ) -> UInt64? {
        guard nodes[i].process != nil else { return nil }
        let number = nextNumber
        nextNumber += 1
        let seen = see(
            rule: books.ledgers[known.ledger].rule, key: known.key, cost: cost, of: known.bucket.with(priority))
        if nodes[i].pausedUntil > time {
            after(nodes[i].pausedUntil - time) { cluster in
                cluster.ask(i, known, cost: cost, wait: wait, priority: priority, number: number, seen: seen)
            }
        } else {
            ask(i, known, cost: cost, wait: wait, priority: priority, number: number, seen: seen)
        }
        return number
    }

    /// Makes the request that a front end of a node would hand to the runtime.
    package func request(_ i: Int, _ pending: PendingRequest) -> UInt64? {
        guard let directory = nodes[i].process?.directory else { return nil }
        let text = String(decoding: pending.key, as: UTF8.self)
        let known = known(pending.bucket, text, bytes: pending.key, directory)
        return request(i, known, cost: pending.cost, wait: pending.maximumWait)
    }

    /// Looks a key up under the rules that a node has.
    package func known(_ i: Int, rule: String, key: String) -> KnownKey? {
        guard let directory = nodes[i].process?.directory, let bucket = bucket(i, rule: rule, key: key) else {
            return nil
        }
        return known(bucket, key, directory)
    }

    /// Looks up a key whose callers supply the limit.
    package func known(_ i: Int, limit: Limit, key: String) -> KnownKey? {
        guard let directory = nodes[i].process?.directory, let bucket = bucket(i, limit: limit, key: key) else {
            return nil
        }
        return known(bucket, key, directory)
    }

    /// The decisions since the last call, by the requests' numbers. They are kept only with ``keepsDecisions``.
    package func takeDecisions() -> [UInt64: Decision] {
        defer { decisions.removeAll(keepingCapacity: true) }
        return decisions
    }

    private func known(
        _ bucket: RequestedBucket, _ key: String, bytes: [UInt8]? = nil, _ directory: RuleDirectory
    ) -> KnownKey {
        let book = books.openPlace(of: bucket, key: key, in: directory)
        return KnownKey(directory: directory, bucket: bucket, ledger: book, key: key, bytes: bytes ?? Array(key.utf8))
    }

    private func ask(
        _ i: Int, _ known: KnownKey, cost: Int64, wait: Int64, priority: Priority, number: UInt64, seen: Int?
    ) {
        // The process may have died while it was paused.
        guard let process = nodes[i].process else { return }
        let bucket = known.bucket.with(priority)
        let wait = min(wait, bucket.maximumWait)
        books.ledgers[known.ledger].offer(cost: cost, wait: wait, at: time)
        let now = nodes[i].clock(at: time)
        let question = Question(bucket: bucket, ledger: known.ledger, cost: cost, place: i, asked: time)
        if let decision = process.store.decide(bucket, cost: cost, drift: parameters.drift, now: now) {
            if keepsDecisions { decisions[number] = decision }
            see(decision, about: seen)
            guard decision.isAllowed else {
                books.ledgers[known.ledger].refusedLocally()
                trace.fold(number)
                return
            }
            spendLocally(question)
            trace.note(
                admission(of: known.key), at: time, node: i, [("key", .text(known.key)), ("cost", .int(cost))],
                details: localFields(question))
            return
        }
        asked[number] = Asked(question: question, key: known.key, incarnation: process.incarnation, seen: seen)
        let pending = Call(taking: cost, from: bucket, key: known.bytes, within: wait).numbered(number).request
        act(i) { runtime, now in runtime.submit([pending], sink: i, now: now) }
    }

    func answer(_ decided: Holder.Decided, at i: Int) {
        if answerGathering(decided) || answerQuota(decided) { return }
        guard let request = asked.removeValue(forKey: decided.number) else {
            failures.append("request \(decided.number) was decided twice, the second time at node \(i + 1)")
            return
        }
        let question: Question = request.question
        guard question.place == i, decided.sink == i else {
            failures.append("request \(decided.number) of node \(question.place + 1) was decided at node \(i + 1)")
            return
        }
        let decision = decided.decision
        if keepsDecisions { decisions[decided.number] = decision }
        see(decided, about: request.seen, question)
        let use: TokenUse? = hear(decision, about: question)
        let key = ("key", Trace.Value.text(request.key))
        switch decision.outcome {
        case .allowed:
            if decision.isIsolated { marks.reach(.isolation) }
            if decision.dueIn > 0 { marks.reach(.delayed) }
            let details: [(String, Trace.Value)] = admissionFields(decided, about: question)
            whenTurnComes(of: decision, at: i) { cluster, holds in
                guard holds else {
                    cluster.seeTurnGivenUp(about: request.seen)
                    return cluster.trace.note("unavailable", at: cluster.time, node: i, [key])
                }
                cluster.book(use, of: question)
                cluster.trace.note(
                    cluster.admission(of: request.key), at: cluster.time, node: i,
                    [key, ("cost", .int(question.cost))],
                    details: details)
            }
        case .limited: trace.note("refuse", at: time, node: i, [key])
        case .unavailable:
            marks.reach(.denied)
            trace.note("unavailable", at: time, node: i, [key])
        }
    }

    /// The prefix of keys that are charged or get tokens back. Their admissions are meaningless without those
    /// adjustments.
    static let owedPrefix = "owed-"

    /// What the trace calls an admission. Readers add up only those called `admit`.
    func admission(of key: String) -> StaticString {
        key.hasPrefix(SimulatedCluster.owedPrefix)
            ? "admit-owed" : key.hasPrefix(Probes.prefix) ? "admit-probe" : "admit"
    }

    /// The ledgers of all buckets that were asked for, by identity.
    package var ledgers: [(id: BucketID, ledger: Ledger)] { books.sorted }

    /// The number of buckets that were asked for.
    package var bucketsAsked: Int { books.ledgers.count }

    /// The number of requests that wait for a decision.
    package var unsettled: Int { asked.count + unsettledPermits }

    /// Makes requests at a node until `end`, at random intervals with the given mean.
    package func load(
        _ i: Int, rule: String, key: String, perSecond: Double, cost: Int64 = 1, until end: Int64
    ) {
        load(perSecond: perSecond, until: end) { $0.request(i, rule: rule, key: key, cost: cost) }
    }

    /// Calls `ask` until `end`, at random intervals with the given mean.
    package func load(perSecond: Double, until end: Int64, _ ask: @escaping (SimulatedCluster) -> Void) {
        loads += 1
        again(in: 0...2 * Int64(1e9 / perSecond), entity: loads, until: end, ask)
    }

    /// Calls `ask` at random intervals drawn from `interval` until `end`.
    func again(
        in interval: ClosedRange<Int64>, entity: Int, until end: Int64, _ ask: @escaping (SimulatedCluster) -> Void
    ) {
        after(draws.within(interval, .load, entity)) { cluster in
            guard cluster.time < end else { return }
            ask(cluster)
            cluster.again(in: interval, entity: entity, until: end, ask)
        }
    }

    /// The ledger of a key, under a version of the rule that some node knows.
    package func ledger(rule: String, key: String) -> Ledger {
        guard let ledger = knownLedger(rule: rule, key: key) else {
            preconditionFailure("nobody asked for \(key) under \(rule)")
        }
        return ledger
    }

    package func knownLedger(rule: String, key: String) -> Ledger? {
        for i in nodes.indices {
            if let directory = nodes[i].process?.directory, let bucket = bucket(i, rule: rule, key: key),
                let book = books.place(of: directory.atOwners(bucket, key: key).id)
            {
                return books.ledgers[book]
            }
        }
        return nil
    }
}
