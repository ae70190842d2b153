public import LimiterCore
public import Slots
import Synchronization

/// Replaces the log: a table of slots that belongs to one node alone. Leases have no end.
public final class PlainSlots: Sendable {
    private struct State {
        var table = SlotTable()
        var index: UInt64 = 0
        var waiting: [SlotID: @Sendable (SlotAnswer) -> Void] = [:]
        var failure: SlotAnswer?
    }

    private let state = Mutex(State())

    public init() {}

    /// The number of callers that wait for a slot.
    public var waitingCount: Int { state.withLock { $0.waiting.count } }

    /// The number of callers that have a slot or wait for one.
    public var count: Int { state.withLock { $0.table.count } }

    /// From now on, all requests get this answer.
    public func fail(_ answer: SlotAnswer) { state.withLock { $0.failure = answer } }

    public func submit(_ request: SlotRequest, rules: [VersionedRule], reply: @escaping @Sendable (SlotAnswer) -> Void)
    {
        let answers = state.withLock { state in
            if let failure = state.failure { return [(reply, failure)] }
            state.index += 1
            let operation: SlotOperation
            switch request {
            case .take(let id, let rule, _, _, _):
                state.waiting[id] = reply
                operation = .take(
                    SlotClaim(
                        id: id, rule: rule, pool: BucketID(high: 1, low: 0), client: (hash: 0, weight: 1),
                        lease: Concurrency.defaultLease, origin: 1))
            case .renew(let id): operation = .renew(id)
            case .giveBack(let id): operation = .giveBack(id)
            }
            let events = state.table.apply(operation, at: state.index) { name in
                rules.first { $0.rule.name == name }?.rule.concurrency?.slots
            }
            return events.compactMap { event in
                switch event {
                case .granted(let id):
                    let grant = state.table.grant(of: id)!
                    return state.waiting.removeValue(forKey: id).map { ($0, PlainSlots.answer(grant)) }
                case .refused(let id, let refusal):
                    return state.waiting.removeValue(forKey: id).map { ($0, .refused(refusal)) }
                case .renewed(let id): return (reply, PlainSlots.answer(state.table.grant(of: id)!))
                case .ended: return (reply, .givenBack)
                case .unknown: return (reply, .unknown)
                case .queued(let id):
                    guard case .take(_, _, _, _, 0) = request else { return nil }
                    _ = state.table.apply(.giveBack(id), at: state.index) { _ in nil }
                    return state.waiting.removeValue(forKey: id).map { ($0, .refused(.full)) }
                }
            }
        }
        for (reply, answer) in answers { reply(answer) }
    }

    public func withdraw(_ slot: SlotID) {
        let reply = state.withLock { state in
            state.index += 1
            _ = state.table.apply(.giveBack(slot), at: state.index) { _ in nil }
            return state.waiting.removeValue(forKey: slot)
        }
        reply?(.unknown)
    }

    private static func answer(_ grant: SlotTable.Grant) -> SlotAnswer {
        .granted(slot: grant.slot, generation: grant.generation, lease: Concurrency.defaultLease)
    }
}
