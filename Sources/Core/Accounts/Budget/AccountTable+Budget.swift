import MillraceTables
import MillraceBasics
package import MillraceLimiterCore

// What a proposer reads of its replica to apply the ``AccountBudget``. Applying an entry must use none of it.

extension AccountTable {
    /// What this replica holds. Reservations, loans and pledges have fixed limits instead.
    package var used: AccountBudget.Amounts {
        let places: Int = books.store.places + books.notices.places + plain.count + calls.turns.count
        return AccountBudget.Amounts(places: places, ids: calls.ids.count, buckets: books.store.keys.otherRates.count)
    }

    /// `pending` is on its way to the log.
    package func budget(of room: AccountBudget.Amounts, pending: AccountBudget.Amounts = .init()) -> AccountBudget {
        var all: AccountBudget.Amounts = used
        all.add(pending)
        return AccountBudget(room: room, used: all)
    }

    /// Whether a key is a known customer: it has usage that is still kept, a stored plan, terms, credits or a block.
    package func knows(_ account: BucketID) -> Bool {
        books.store.plans.contains(account) || books.store.keys.name(of: account, at: clock) != nil
    }

    /// Whether a key may get the counters or the bucket that it lacks.
    func hasRoom(for account: BucketID, under limits: AccountLimits, in budget: AccountBudget) -> Bool {
        let limit = LimitNumber(limits)
        let hasPlace: Bool = budget.hasPlace(besides: places(of: limit), isOfCaller: limit.isOfCaller)
        let hasBucket: Bool = budget.hasBucket(
            besides: books.store.keys.otherRateCount(of: limit.isOfCaller ? 0 : limits.rule!),
            isOfCaller: limit.isOfCaller)
        if hasPlace && hasBucket || knows(account) { return true }
        switch limits {
        case .window, .windowInRule: return hasPlace
        case .ownRate: return hasBucket
        case .rule(let rule, _), .rateOfPlan(let rule, _):
            if books.load(account, under: limits).counters(under: limits, at: clock).contains(where: {
                $0.tokens != nil || $0.isFree
            }) {
                return hasPlace
            }
            // Its refusal would take places, for a block and a name.
            return hasBucket && books.rules.policies[rule]?.blockFor == nil
        }
    }

    func hasRoom(toLockOut account: BucketID, of rule: UInt64, in budget: AccountBudget) -> Bool {
        budget.hasPlace(besides: places(of: LimitNumber(rule: rule)), isOfCaller: false) || knows(account)
    }

    /// About how many places the keys of a limit take.
    private func places(of limit: LimitNumber) -> Int {
        books.store.keys.places(of: limit) + (books.store.blocksByLimit[limit] ?? 0) * limit.placesPerKey
    }

    /// About how many places a request takes for keys that are not known yet.
    package func places(forNewKeysOf request: KeyRequest) -> Int {
        let rule: UInt64 = hash(ofRule: request.rule)
        var places: Int = request.others.reduce(0) { $0 + self.places(forNewKeysOf: $1) }
        var named: Set<BucketID> = []
        for item in request.items {
            let id: BucketID = books.now.account(of: item.key.span.bytes, rule: rule)
            guard item.action.places > 0, !knows(id) else { continue }
            places += item.action.places
            if named.insert(id).inserted { places += 1 + 2 * item.key.count / AccountBudget.bytesPerPlace }
        }
        return places
    }

    /// Why there is no room for the id of a request; nil if there is, or if it needs none.
    /// Its rule has lately had `recentGrants`.
    package func shortage(forIDOf request: KeyRequest, in budget: AccountBudget, recentGrants: Int) -> String? {
        guard let call = CallID(of: request) else { return nil }
        let key: [UInt8] = request.items[0].key
        let account: BucketID = books.now.account(of: key.span.bytes, rule: hash(ofRule: request.rule))
        guard calls.entry(of: call.key, in: account, at: books.now) == nil else { return nil }
        if request.isLikeGrant, !budget.hasIDForGrant(among: calls.ids.grantCount, besides: recentGrants) {
            return "the last week's grants, refunds and new windows have used up their memory for idempotency keys: "
                + "raise --key-memory"
        }
        return budget.hasIDForChange
            ? nil : "the memory for idempotency keys is used up: try again, or raise --key-memory"
    }

    /// Whether operators must be warned that calls or grants will soon find no room for their ids.
    package func areIDsNearlyFull(in budget: AccountBudget) -> Bool {
        budget.isShortOfIDs && !calls.ids.hasOldEntries(at: clock)
            || 4 * calls.ids.grantCount > 3 * budget.roomForGrants
    }

    /// How many new places commands may take, and how many of those they are likely to. `budget` includes the
    /// `pending` places.
    func room(for commands: [PlainCommand], pending: Int, in budget: AccountBudget) -> (allowed: Int, expected: Int) {
        let available: Int = budget.placesForPlainKeys(besides: plain.count + pending)
        // No command takes more than two.
        let allowed: Int = min(2 * commands.count, available)
        if available > budget.room.places / 2 + allowed { return (allowed, allowed) }
        let expected: Int = commands.reduce(0) { sum, command in
            if case .stamp = command.action { return sum + 2 }
            return command.action != .read && !plain.contains(command.key, at: clock) ? sum + 1 : sum
        }
        return (allowed, min(allowed, expected))
    }

    /// The operations that let the oldest notices and ids go, if room is short. Usage never goes for lack of room.
    package func makingRoom(in room: AccountBudget.Amounts) -> [AccountOperation] {
        let budget: AccountBudget = budget(of: room)
        var operations: [AccountOperation] = []
        // Notices never expire, so they would keep new keys out of a small budget for good.
        if budget.isShort, books.notices.places > room.places / 4, let last = books.notices.endOfOldestQuarter {
            operations.append(.forgetNotices(through: last))
        }
        if budget.isShortOfIDs, let floor = calls.ids.higherFloor(at: clock) {
            operations.append(.forgetIDs(before: floor))
        }
        return operations
    }
}

extension KeyRequest.Action {
    /// What it stores for a new key, beside the name.
    fileprivate var places: Int {
        switch self {
        case .plan(nil), .block(nil), .startDay(nil), .startMonth(nil), .timeZone(nil), .quotas([]), .setCredits(0),
            .show, .reset, .until(nil, _), .thenNewWindow, .thenSameWindow, .cap(nil), .credit(..<0), .refund, .erase,
            .paid(0, _, _):
            0
        case .until, .plan, .block, .credit, .setCredits, .startDay, .startMonth, .timeZone, .quotas, .cap, .paid: 1
        case .grant, .used, .newWindow, .replay: 2
        }
    }
}
