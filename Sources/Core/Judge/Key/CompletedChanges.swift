package import MillraceLimiterCore

/// The changes of a request, together with those that storing another plan brings with it (docs/internals/log.md,
/// "Planned ends").
///
/// A key that leaves its stored plan loses its own quotas, and one that leaves a trial begins a new window. These are
/// ordinary changes, so the check, the history and the journal treat them as if the request had named them.
package struct CompletedChanges {
    /// One change of one key.
    package struct Change {
        package let item: KeyRequest.Item
        package let account: BucketID
        /// Whether the next change is a part of it. No bill may get the new plan with the old plan's own quota.
        package fileprivate(set) var isUnfinished: Bool = false
    }

    /// In the order in which they act.
    package let all: [Change]

    /// `accounts` has the account of each item. A key may get several plans: its last one says what it leaves.
    package init(
        of request: KeyRequest, accounts: [BucketID], under policy: AccountPolicy, at now: Moment,
        loading load: (BucketID) -> Account
    ) {
        // Each item, and what follows it.
        var groups: [[Change]] = zip(request.items, accounts).map { [Change(item: $0, account: $1)] }
        let places: [BucketID: [Int]] = Dictionary(grouping: accounts.indices) { accounts[$0] }
        for (first, id) in accounts.enumerated() {
            guard let own = places[id], own[0] == first else { continue }
            let actions: [KeyRequest.Action] = own.map { request.items[$0].action }
            guard let move = PlanMove(by: actions, of: load(id), under: policy, at: now) else { continue }
            let key: [UInt8] = request.items[first].key
            if move.endsOwnQuotas {
                groups[own[move.place]][0].isUnfinished = true
                groups[own[move.place]].append(Change(item: .init(key: key, action: .quotas([])), account: id))
            }
            if move.endsTrial {
                groups[own[move.placeOfWindow]].append(Change(item: .init(key: key, action: .newWindow), account: id))
            }
        }
        all = Array(groups.joined())
    }
}

/// What a key loses by the plans that one request stores for it.
private struct PlanMove {
    /// The place of the first plan among the key's actions.
    let place: Int
    /// The place of the action that a new window follows: after the plan and the calendar, and before any usage.
    let placeOfWindow: Int
    let endsOwnQuotas: Bool
    let endsTrial: Bool

    /// Nil if the actions store no plan.
    init?(
        by actions: [KeyRequest.Action], of key: @autoclosure () -> Account, under policy: AccountPolicy, at now: Moment
    ) {
        var plans: [(place: Int, id: PlanID?)] = []
        for case (let place, .plan(let name)) in actions.enumerated() {
            plans.append((place, name.map(PlanID.init(name:))))
        }
        guard let first = plans.first, let last = plans.last else { return nil }
        place = first.place
        placeOfWindow =
            actions[place...].prefix { !$0.countsInWindow }.lastIndex(where: \.choosesWindows) ?? first.place

        let account: Account = key()
        let named: PlanID = account.name?.plan ?? .none
        let old: (tier: AccountPolicy.Tier, isStored: Bool) = account.tier(in: policy, requested: named, at: now.time)
        let namesQuotas: Bool = actions.contains { if case .quotas = $0 { true } else { false } }
        endsOwnQuotas =
            !now.semantics.keepsOwnQuotas && old.isStored && old.tier.id != last.id && !namesQuotas
            && account.terms?.terms.quotas.isEmpty == false

        let isTrial: Bool = old.tier.overage == nil && account.endOfPlan(after: now.time)?.beginsWindow == true
        endsTrial =
            !now.semantics.keepsWindowOfTrial && isTrial
            && old.tier.id != policy.tier(stored: last.id, requested: named).tier.id
            && !actions.contains(.newWindow) && !policy.periods.allSatisfy(\.isSliding)
    }
}

extension KeyRequest.Action {
    fileprivate var countsInWindow: Bool {
        switch self {
        case .used, .grant, .replay: true
        default: false
        }
    }
}
