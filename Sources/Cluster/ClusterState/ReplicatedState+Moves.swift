package import MillraceAccounts
package import MillraceBasics
public import MillraceLimiterCore

// A rule moves from the owners to the log (design, "The move"):
//
// 1. An entry flags it. From then on, no owner serves it.
// 2. Each owner writes the exact bounds of its keys. Its next cover says that it has followed the log to that entry.
// 3. With the next batch, which has a time, the log turns those bounds into buckets of its own.

extension ReplicatedState {
    /// The most keys that one batch takes over, apart from those of its first range. More would stall the node.
    private static var keysPerBatch: Int { 65_536 }

    /// The rules in force, each with its home.
    public var housedRules: [VersionedRule] {
        var housed: [VersionedRule] = rules
        for i in rules.indices where home(ofRule: rules[i].rule.name) != nil { housed[i].isInLog = true }
        return housed
    }

    /// Why the log counts a rule's rates; nil if its owners do.
    package func home(ofRule name: String) -> MoveCause? { accounts.homes[accounts.hash(ofRule: name)]?.cause }

    /// The moves of the rules that are in force or can come back, newest first. A rule that has always been in the log
    /// has none. Neither has one that a change has moved, once the history has forgotten that change.
    public var ruleMoves: [PastRuleMove] {
        let names: [String] = (rules + deletedRules.entries.map(\.rule)).map(\.rule.name)
        let changes = Dictionary(grouping: history.entries.filter { $0.before != nil }, by: \.name)
        return names.compactMap { name -> PastRuleMove? in
            let hash: UInt64 = accounts.hash(ofRule: name)
            guard let home = accounts.homes[hash] else { return nil }
            let origin: ChangeOrigin? =
                home.cause == .rule
                ? changes[name]?.first { $0.version == home.since }?.origin : moveOrigins[hash] ?? .unknown
            return origin.map { PastRuleMove(version: home.since, name: name, origin: $0, cause: home.cause.text) }
        }.sorted { ($1.version, $0.name) < ($0.version, $1.name) }
    }

    mutating func attributeMove(of name: String, to origin: ChangeOrigin) {
        if home(ofRule: name) != nil { moveOrigins.add(origin, of: accounts.hash(ofRule: name)) }
    }

    /// The entries that have begun the moves in progress, and the last of them; 0 if there is none.
    package var moves: [LogIndex] { accounts.homes.moving.map { accounts.homes[$0]!.since } }
    package var latestMove: LogIndex { accounts.homes.moving.last.map { accounts.homes[$0]!.since } ?? 0 }

    /// The rules whose keys a range's owner must still write down, by their hashes.
    package func rulesLeaving(_ range: RangeID) -> [UInt64] {
        accounts.homes.moving.filter { accounts.homes[$0]!.since > ranges[range].followed }
    }

    /// The number of a range's bounds whose rules have moved, or are moving. It is 0 unless the log has buckets, or is
    /// about to.
    package func movedKeys(in range: RangeID) -> Int {
        guard bucketsInLog > 0 || !accounts.homes.moving.isEmpty else { return 0 }
        // A tag has lost the highest bit of its rule's hash.
        return ranges[range].bounds.tags.keys(ofRules: {
            accounts.homes[$0] != nil || accounts.homes[$0 ^ (1 << 63)] != nil
        })
    }

    /// The number of buckets in this replica's accounts that count in the owners' budget.
    package var bucketsInLog: Int { accounts.used.buckets }

    /// Whether a key has a stored plan, or anything else in the log that names it.
    package func knowsCustomer(_ key: BucketID) -> Bool { accounts.knows(key) }

    /// Whether the log needs a batch to take keys over, or to let them follow their rules and plans.
    package var awaitsBatch: Bool {
        accounts.hasChangedRules || accounts.hasWork(at: accounts.clock.time)
            || !accounts.homes.moving.isEmpty
                && RangeID.all.contains { !accounts.homes.due(in: $0, followed: ranges[$0].followed).isEmpty }
    }

    /// Moves the rules that need the log by what they say. A rule that `isNew` has no keys at any owner.
    mutating func moveRules(isNew: (String) -> Bool) {
        guard format >= .rates else { return }
        let hashes: [UInt64] = rules.indices.map { accounts.hash(ofRule: rules[$0].rule.name) }
        let deleted: [DeletedRules.Entry] = deletedRules.entries
        accounts.homes.keep(only: hashes + deleted.indices.map { accounts.hash(ofRule: deleted[$0].rule.rule.name) })
        let homes: RuleHomes = accounts.homes
        moveOrigins.keep { homes[$0] != nil }
        for i in rules.indices where accounts.homes[hashes[i]] == nil && rules[i].rule.needsLog {
            accounts.homes.move(hashes[i], for: .rule, at: applied, isNew: isNew(rules[i].rule.name))
        }
    }

    /// Takes over the keys that their owners have written down. Call it right after a batch.
    mutating func takeOverKeys() {
        guard !accounts.homes.moving.isEmpty else { return }
        var taken: Int = 0
        for range in RangeID.all where taken < ReplicatedState.keysPerBatch {
            let due: [UInt64] = accounts.homes.due(in: range, followed: ranges[range].followed)
            guard !due.isEmpty else { continue }
            taken += takeOverKeys(of: due, in: range)
            accounts.tookOver(due, from: range, doubt: doubt(in: range))
        }
    }

    private mutating func takeOverKeys(of rules: [UInt64], in range: RangeID) -> Int {
        let byLimit = Dictionary(rules.map { (LimitTag.limit(ofRule: $0), $0) }) { first, _ in first }
        func rule(of tag: LimitTag) -> UInt64? { byLimit[tag.isOfCaller ? LimitTag.limit(ofRule: 0) : tag.limit] }
        let keys: [BucketID] = ranges[range].bounds.keys { rule(of: $0) != nil }
        for id in keys {
            let bound: Bound = ranges[range].bounds[id]!
            // As at a new owner, the margin allows for the clocks of those that still have allowances.
            guard case let time = bound.time + parameters.margin - ranges[range].stamp, time > 0 else { continue }
            let queueEnd: AxisTime? = ranges[range].queues[id].map { min(bound.time, $0.opened.unlistedEnd) }
            accounts.inherit(
                time, queued: queueEnd.map { $0 + parameters.margin - ranges[range].stamp } ?? 0,
                at: bound.tag.tokenTime, of: id, rule: rule(of: bound.tag)!, plan: bound.tag.plan)
        }
        return keys.count
    }

    /// For how long ``usageWithoutBound(of:predecessors:axis:)`` may find any in a range.
    private func doubt(in range: RangeID) -> Int64 {
        let largest: Int64 = ranges[range].wideFloor == .never ? 0 : rules.map(\.rule.limit.tolerance).max() ?? 0
        let ends: [AxisTime] = [
            ranges[range].floor + ClusterParameters.quietTime,
            ranges[range].wideFloor + parameters.wideSlack(tolerance: largest, exact: false),
            ranges[range].bounds.keys { $0 == .none }.reduce(.never) { max($0, ranges[range].bounds.bound($1)) },
            ranges[range].bounds.floors.max()!,
        ]
        return ends.max()! + parameters.margin - ranges[range].stamp
    }

    /// The virtual time that a key may have used at its owners, although no bound of its rule says so: the slack of an
    /// owner that has crashed, and the bounds from before log format 11. The range's axis has reached `axis`.
    package func usageWithoutBound(
        of bucket: RequestedBucket, predecessors: [RuleDirectory.Predecessor], axis: AxisTime
    ) -> Int64 {
        let (range, terms): (RangeID, BucketTerms) = (bucket.range, bucket.terms)
        let ends: [AxisTime] = [
            ranges[range].floor + parameters.slack(of: terms),
            ranges[range].wideFloor + parameters.wideSlack(tolerance: terms.tolerance, exact: terms.isExact),
            ranges[range].bounds.bound(bucket.id),
        ]
        return predecessors.reduce(max(0, ends.max()! + parameters.margin - axis)) { most, old in
            max(most, terms.time(ofTokensIn: ranges[range].bounds.bound(old.id) - axis, of: old))
        }
    }
}
