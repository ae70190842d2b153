import MillraceLimiterCore
import MillraceSlots

/// Counts requests for slots as decisions of their rules, so that operators see them.
struct SlotDecisions: Sendable {
    /// The requests that wait for their answers. The batcher limits their number.
    private var requests: [UInt64: (rule: DecisionCounts.RuleReference, name: String, key: [UInt8], pool: BucketID)] =
        [:]
    private var keys = SlotKeys()
    private(set) var parties = PartyNames()

    mutating func asked(_ request: SlotRequest, number: UInt64, directory: RuleDirectory?) {
        guard case .take(_, let name, let key, let party, _) = request, let directory,
            let rule = directory.reference(toRule: name)
        else { return }
        requests[number] = (rule, name, key, directory.slots(ofRule: name, key: key))
        parties.add(party, as: directory.hash(of: party))
    }

    mutating func answered(
        _ number: UInt64, _ answer: SlotAnswer, into counts: inout DecisionCounts, store: some AllowanceStore,
        now: ClockTime
    ) {
        guard let (rule, name, key, pool) = requests.removeValue(forKey: number) else { return }
        switch answer {
        case .granted:
            counts.add(RuleDecisions(allowed: 1), for: rule)
            keys.count(pool, rule: name, key: key, isGranted: true, now: now)
        case .refused(.full):
            counts.add(RuleDecisions(limited: 1), for: rule)
            keys.count(pool, rule: name, key: key, isGranted: false, now: now)
            let refusal = PastRefusal(at: now, cost: 1, cause: .slots)
            store.withTable(for: pool) { $0.refusals.add(refusal, of: pool, isAccount: false) }
        case .refused(.tooMany), .unavailable: counts.add(RuleDecisions(unavailable: 1), for: rule)
        // The caller has left, or the rule has no slots.
        case .refused, .givenBack, .unknown: break
        }
    }

    /// The keys whose slots have been asked for recently, in the order of their ids.
    mutating func recentKeys(now: ClockTime) -> [(key: BucketID, value: SlotKeys.Entry)] {
        keys.refresh(now: now)
        return keys.entries.sorted { $0.key < $1.key }
    }
}
