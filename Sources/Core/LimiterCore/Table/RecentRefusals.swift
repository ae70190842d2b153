import MillraceBasics

/// One refusal of a key, as support wants to know it.
public struct PastRefusal: Hashable, Sendable {
    /// What has refused it.
    public enum Cause: Hashable, Sendable {
        case rate, block
        /// It was new, and there was no memory for it.
        case room
        /// Its period has neither a zone nor a start; nil if the answer had no details.
        case quota(Period?)
        /// The quota with this period, and the overage that may follow it.
        case cap(Period)
        /// All its slots were taken.
        case slots
    }

    /// By the clock of the process that has it.
    public var at: ClockTime
    public var cost: Int64
    public var cause: Cause

    /// The most that are kept of one key.
    public static let maximumCount: Int = 10

    public init(at: ClockTime, cost: Int64, cause: Cause) { (self.at, self.cost, self.cause) = (at, cost, cause) }

    /// Nil unless a limit of a rule's key has refused the request for good.
    package init?(_ decision: Decision, of cost: Int64, by bucket: RequestedBucket, at now: ClockTime) {
        guard case .refused(let limit) = decision.result, !bucket.isShadow, !bucket.isOfCaller, cost > 0 else {
            return nil
        }
        (at, self.cost) = (now, cost)
        switch limit {
        case .rate: cause = .rate
        case .block: cause = .block
        case .room: cause = .room
        case .quota:
            let quota: LimitStanding? = if case .quota(let named)? = decision.refusedBy { named } else { nil }
            let period: Period? = quota.map { quota in quota.unit.map { .calendar($0) } ?? .duration(quota.window) }
            cause = if let period, decision.isCapped { .cap(period) } else { .quota(period) }
        }
    }
}

/// The last refusals of the keys that were refused last. It has no names, and takes a fixed amount of memory.
///
/// Keys with accounts have room of their own, so a flood at a plain rate pushes out no customer.
package struct RecentRefusals: Sendable {
    /// When the newer table is full, it replaces the older one. So a key stays while fewer others than that follow it.
    private struct Pool {
        private var newer: [BucketID: RefusalHistory] = [:]
        private var older: [BucketID: RefusalHistory] = [:]

        subscript(id: BucketID) -> RefusalHistory? { newer[id] ?? older[id] }

        mutating func add(_ refusal: PastRefusal, of id: BucketID, keys: Int) {
            if let at = newer.index(forKey: id) { return newer.values[at].add(refusal) }
            var earlier: RefusalHistory? = older.removeValue(forKey: id)
            earlier?.add(refusal)
            if newer.count >= keys { (older, newer) = (newer, [:]) }
            newer[id] = earlier ?? RefusalHistory(refusal)
        }

        mutating func remove(_ id: BucketID) { (newer[id], older[id]) = (nil, nil) }
    }

    private var ofAccounts = Pool()
    private var ofRates = Pool()
    /// The number of keys with accounts that it keeps at least. Of the others, it keeps a quarter as many.
    private let keys: Int

    /// With 0, it keeps none.
    package init(keys: Int = 0) { self.keys = keys }

    package subscript(id: BucketID) -> RefusalHistory? {
        RefusalHistory(merging: [ofAccounts[id], ofRates[id]].compactMap(\.self))
    }

    package mutating func add(_ refusal: PastRefusal, of id: BucketID, isAccount: Bool) {
        guard keys > 0 else { return }
        if isAccount {
            ofAccounts.add(refusal, of: id, keys: keys)
        } else {
            ofRates.add(refusal, of: id, keys: keys / 4)
        }
    }

    package mutating func remove(_ id: BucketID) {
        ofAccounts.remove(id)
        ofRates.remove(id)
    }
}

extension AllowanceStore {
    /// Remembers a decision if it is a refusal.
    @usableFromInline
    package func noteRefusal(_ decision: Decision, of cost: Int64, by bucket: RequestedBucket, at now: ClockTime) {
        guard let refusal = PastRefusal(decision, of: cost, by: bucket, at: now) else { return }
        withTable(for: bucket.id) { $0.refusals.add(refusal, of: bucket.id, isAccount: bucket.isAccount) }
    }

    /// Forgets all refusals, and keeps those of at least so many keys in each table from now on.
    package func keepRefusals(ofKeys keys: Int = 128) { withEachTable { $0.refusals = RecentRefusals(keys: keys) } }

    /// The refusals under these identities; nil if there are none.
    package func refusals(of ids: [BucketID]) -> RefusalHistory? {
        RefusalHistory(merging: ids.compactMap { id in withTable(for: id) { $0.refusals[id] } })
    }
}
