package import MillraceLimiterCore

/// What one of Redis's plain commands, or a library's script, does to one key. Lengths of time are in milliseconds.
package struct PlainCommand: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        case read
        /// Its result describes the key before. If it `reads`, the key must hold an integer or nothing.
        case set(Int64, Condition, Expiry, reads: Bool)
        case add(Addition)
        case expire(Expiry, ExpiryConditions)
        case delete
        /// Deletes all keys of the command's ``PlainCommand/group``.
        case deleteGroup
        /// An `INCREX` that must keep its place among the others. A negative cost gives tokens back.
        case increment(CallerWindow, cost: Int64)
        case bucket(LibraryBucket)
        /// Notes a caller's time for each of `cost` tokens, if fewer than `limit` would then be from `since` on.
        case stamp(Double, since: Double, cost: Int64, limit: Int64, life: Int64)
        case countStamps(since: Double, limit: Int64)
        case slide(SlidingCounters)
        /// Counts in the period that a caller's time lies in, or begins one. These are seconds.
        case period(now: Double, start: Int64, length: Int64, counts: Bool)
    }

    package enum Condition: Hashable, Sendable {
        case always, missing, present
        case equal(Int64)
        case different(Int64)
    }

    package enum Expiry: Hashable, Sendable {
        case kept, never
        case after(Int64)
        /// Since 1970, by the wall clocks.
        case at(Int64)
    }

    /// The options of `EXPIRE`. All that are given must hold.
    package struct ExpiryConditions: OptionSet, Hashable, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        package static let hasNone = ExpiryConditions(rawValue: 1)
        package static let hasOne = ExpiryConditions(rawValue: 2)
        package static let isLater = ExpiryConditions(rawValue: 4)
        package static let isEarlier = ExpiryConditions(rawValue: 8)
    }

    /// The identity of the key's window for `INCREX`.
    package var key: BucketID
    /// A hash of the key's beginning, for ``Action/deleteGroup``: the cluster does not keep the names of keys.
    package var group: UInt32
    package var action: Action

    /// The largest limit of stamps. Lua's numbers are exact up to it.
    package static let maximumStamps: Int64 = 1 << 53

    package init(_ action: Action, key: BucketID, group: UInt32 = 0) {
        (self.key, self.group, self.action) = (key, group, action)
    }

    /// Whether it may store a value, after which its key lends nothing to `INCREX`.
    package var stores: Bool {
        switch action {
        case .read, .delete, .deleteGroup, .increment, .countStamps: false
        case .set, .add, .expire, .bucket, .stamp, .slide, .period: true
        }
    }
}
