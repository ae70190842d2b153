import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import Raft

/// Writes events to the trace of a run.
extension SimulatedCluster {
    func note(_ event: NodeEvent, of i: Int) {
        switch event {
        case .roleChanged(let role, let term):
            if role == .leader {
                marks.reach(.election)
                if !awaited.isEmpty { happened(.elected, to: i) }
                trace.note("leader", at: time, node: i, [("term", .int(Int64(term)))])
            } else {
                trace.note("role", at: time, node: i, [("role", .text("\(role)")), ("term", .int(Int64(term)))])
            }
        case .tookOver(let ranges):
            marks.reach(.takeover)
            for range in ranges { takeovers[range.index] += 1 }
            trace.note("takeover", at: time, node: i, [("ranges", .int(Int64(ranges.count)))])
        case .lost(let ranges):
            trace.note("lost", at: time, node: i, [("ranges", .int(Int64(ranges.count)))])
        case .adoptedSnapshot(let index):
            marks.reach(.snapshotAdopted)
            trace.note("snapshot", at: time, node: i, [("index", .int(Int64(index)))])
        case .compacted(let index, _):
            marks.reach(.compaction)
            trace.note("compacted", at: time, node: i, [("index", .int(Int64(index)))])
        case .rulesChanged(let count, let index):
            trace.note("rules", at: time, node: i, [("count", .int(Int64(count))), ("index", .int(Int64(index)))])
            traceLimits(setBy: index, at: i)
            noteSlots(setBy: index, at: i)
        case .ruleMoved(let rule, _):
            marks.reach(.ruleMoved)
            trace.note("rule-moved", at: time, node: i, [("rule", .text(rule))])
        case .membersChanged(let members):
            let nodes = members.map { "\($0.node)" }.joined(separator: " ")
            trace.note("members", at: time, node: i, [("nodes", .text(nodes))])
        case .removed:
            trace.note("removed", at: time, node: i)
        case .leaderChanged, .formed, .upgraded, .assigning, .unreadable, .digested:
            break
        }
    }

    /// The trace's fields for an admission that a caller hears of now: the time when it was decided or is due, and the
    /// version of the rule. That may be a later one than the request has named.
    func admissionFields(_ decided: Holder.Decided, about question: Question) -> [(String, Trace.Value)] {
        let asked: Int = question.ledger
        guard trace.keeps, !books.hasMoved(asked) else { return heardFields(decided.decision, about: question) }
        func fields(at: Int64, _ place: Int) -> [(String, Trace.Value)] {
            [("at", .int(at)), ("version", .int(Int64(books.ledgers[place].version)))]
                + owedFields(books.ledgers[place].key!, ledger: place)
        }
        if decided.decision.isIsolated { return fields(at: time, asked) + [("isolated", .bool(true))] }
        // A look takes nothing, so no owner has noted its time.
        if question.cost == 0 { return fields(at: time, asked) }
        let places: [Int] = [asked] + books.places(ofRecord: books.ledgers[asked].record!)
        guard let made = decisionTimes.heard(decided, now: time),
            let place = places.first(where: { books.ledgers[$0].version == made.version })
        else { return [] }
        return fields(at: made.at, place)
    }

    /// The same for an admission on the caller's own thread.
    func localFields(_ question: Question) -> [(String, Trace.Value)] {
        guard !books.hasMoved(question.ledger) else {
            return heardFields(.admitted(limit: question.bucket.burst), about: question)
        }
        return [("at", .int(time)), ("version", .int(Int64(question.bucket.ruleVersion)))]
            + owedFields(books.ledgers[question.ledger].key!, ledger: question.ledger)
    }

    /// The same if the log may have decided. Then the admission lies between `from` and `at`, and it has no version
    /// while its rule changes.
    func heardFields(_ decision: Decision, about question: Question) -> [(String, Trace.Value)] {
        guard trace.keeps else { return [] }
        let use: TokenUse = use(.turn, question, dueIn: decision.dueIn)
        var fields: [(String, Trace.Value)] = [("at", .int(use.latest)), ("from", .int(use.earliest))]
        if hasOneVersion(question) { fields.append(("version", .int(Int64(question.bucket.ruleVersion)))) }
        if decision.isIsolated { fields.append(("isolated", .bool(true))) }
        return fields + owedFields(books.ledgers[question.ledger].key!, ledger: question.ledger)
    }

    /// Whether the log has decided a question that is answered now by the version of the rule that it names.
    func hasOneVersion(_ question: Question) -> Bool {
        let ledger: Ledger = books.ledgers[question.ledger]
        let alone: Range<Int64> = books.versions(of: ledger).timeAlone(of: ledger.version)
        return alone.contains(question.asked) && alone.contains(time)
    }

    /// Notes the times of the admissions of which a node tells its clients now.
    func noteTimesForClients(of process: SimulatedNode.Process) {
        for admission in process.outputs.clientAdmissions {
            guard let place = books.place(of: admission.id) else { continue }
            decisionTimes.decided(admission.name, (time, books.ledgers[place].version))
        }
        for (name, decided) in process.outputs.passedOn {
            let made: DecisionTimes.Made? = decisionTimes.heard(decided, now: time)
            decisionTimes.decided(name, made)
        }
    }

    /// The identity and the limit of an owed key's bucket; nothing for other keys. The header cannot list these
    /// buckets, because one key occurs under several rules and under limits that callers supply.
    func owedFields(_ key: String, ledger: Int) -> [(String, Trace.Value)] {
        guard key.hasPrefix(SimulatedCluster.owedPrefix) else { return [] }
        let terms = books.ledgers[ledger].terms
        return [
            ("bucket", .int(Int64(ledger))), ("burst", .int(terms.tokens(in: terms.tolerance))),
            ("tokens", .int(terms.unit)), ("periodNs", .int(terms.emissionInterval)),
        ]
    }

    /// The trace's fields for a charge, or for tokens that are given back, whose caller asked at the time `asked`.
    func chargeFields(_ known: KnownKey, cost: Int64, asked: Int64) -> [(String, Trace.Value)] {
        let fields: [(String, Trace.Value)] = [("key", .text(known.key)), ("cost", .int(cost)), ("asked", .int(asked))]
        return fields + owedFields(known.key, ledger: known.ledger)
    }

    /// Writes an admitted permit or the used part of a reservation to the trace. Only the time of its decision counts
    /// for the promise; a permit that was returned is not there at all.
    func traceAdmission(_ permit: Question, cost: Int64, details: [(String, Trace.Value)]) {
        let (rule, key): (String?, String) = (books.ledgers[permit.ledger].rule, books.ledgers[permit.ledger].key!)
        if let index = see(rule: rule, key: key, cost: cost, of: permit.bucket) { seen[index].outcome = .admitted }
        guard trace.keeps, cost > 0 else { return }
        trace.annotate(admission(of: key), at: time, [("key", .text(key)), ("cost", .int(cost))] + details)
    }

    /// Writes the limits of a log entry to the trace, once the first node has applied it.
    private func traceLimits(setBy index: LogIndex, at i: Int) {
        guard trace.keeps, index > tracedRules else { return }
        tracedRules = index
        for known in view(i).rules {
            // Later entries may have been applied in the same event and have changed the rule again.
            let earlier = known.previous.first { $0.version == index }.map { ($0.limit, $0.overrides) }
            let current = (known.rule.limit, known.rule.overrides)
            guard let (limit, overrides) = known.version == index ? current : earlier else { continue }
            func fields(_ limit: Limit) -> [(String, Trace.Value)] {
                [
                    ("rule", .text(known.rule.name)), ("version", .int(Int64(index))), ("burst", .int(limit.burst)),
                    ("tokens", .int(limit.tokens)), ("periodNs", .int(limit.period)),
                ]
            }
            trace.annotate("limit", at: time, fields(limit))
            for override in overrides {
                trace.annotate("limit", at: time, fields(override.limit) + [("key", .text(override.key))])
            }
        }
    }
}
