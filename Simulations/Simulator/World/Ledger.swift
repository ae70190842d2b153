package import MillraceLimiterCore

/// Everything that happened to one bucket, in true time. The promise is judged by this (design, section 1).
package struct Ledger {
    package struct Grant {
        package var time: Int64
        package var node: Int
        package var cost: Int64
        package var priority: Priority
    }

    /// What an owner or one of its allowances has admitted.
    package struct Admission {
        /// When it was decided, or is due.
        package var time: Int64
        /// In virtual nanoseconds. It is negative for tokens that were put back unused, and may be admitted again.
        package var span: Int64
        /// One event may decide several requests, so decisions have numbers.
        var number: Int = 0
        /// How long after its decision it is due.
        var wait: Int64 = 0
        /// The nanoseconds of the bucket that were closed to it, since they are kept for critical requests.
        var reserve: Int64 = 0
    }

    /// The terms of the whole bucket.
    package let terms: BucketTerms
    /// The key that callers ask for. It is the same for all versions of the rule.
    package var key: String?
    /// The rule and its version; nil if the caller supplied the limit.
    package var rule: String?
    package var version: UInt64 = 0
    package let range: RangeID?
    /// The identity of the key's record at its owner, and of its bound.
    var record: BucketID?
    /// Whether the part for critical requests has changed, which makes no new version of a rule.
    var hasChangedReserve = false
    /// How long after its decision an admission may be due, in nanoseconds.
    package var maximumWait: Int64 = 0
    /// Whether a caller has asked the owner for a charge, which may take the bucket into debt.
    var wasCharged = false
    /// Requests, in the order in which they were made.
    package private(set) var offered: [(time: Int64, cost: Int64)] = []
    /// In the order of the decisions.
    package private(set) var admitted: [Admission] = []
    /// The virtual time that owners admitted. A token may be worth decades, and may be given back and taken again.
    private(set) var spentByOwners: Int128 = 0
    /// The virtual time that owners admitted and callers have heard of.
    private(set) var heardFromOwners: Int128 = 0
    /// The admissions that callers have heard of.
    package private(set) var grants: [Grant] = []
    /// The same with their possible times, and with charges and returns. Of the log, only this is known.
    var uses: [TokenUse] = []
    /// How often a client has sent a request again over a new connection. The log may count each copy.
    var repeats: Int = 0
    package private(set) var limited = 0
    package private(set) var unavailable = 0
    /// Requests admitted by `onIsolation`. The promise does not cover them.
    package private(set) var isolated = 0

    package init(terms: BucketTerms, range: RangeID? = nil) {
        self.terms = terms
        self.range = range
    }

    package mutating func offer(cost: Int64, wait: Int64 = 0, at time: Int64) {
        offered.append((time, cost))
        if wait > maximumWait { maximumWait = wait }
    }

    /// The key and its rule, for people.
    var name: String { key.map { "\($0) of \(rule ?? "its callers' limit")" } ?? "a bucket" }

    /// What was closed to a holder's admission. An allowance stays valid if it was lent before the reserve changed.
    func reserve(closedTo bucket: RequestedBucket) -> Int64 {
        bucket.isPartlyClosed && !hasChangedReserve ? bucket.terms.criticalReserve : 0
    }

    mutating func spentLocally(cost: Int64, of bucket: RequestedBucket, node: Int, at time: Int64, number: Int) {
        let span: Int64 = terms.time(of: cost, for: .critical)!
        admitted.append(Admission(time: time, span: span, number: number, reserve: reserve(closedTo: bucket)))
        grants.append(Grant(time: time, node: node, cost: cost, priority: bucket.priority))
    }

    package mutating func spentByOwner(_ span: Int64, at time: Int64) {
        spentByOwner(Admission(time: time, span: span))
    }

    mutating func spentByOwner(_ admission: Admission) {
        admitted.append(admission)
        spentByOwners += Int128(admission.span)
    }

    /// `isOwners` is false if the log may have decided.
    package mutating func settled(
        _ decision: Decision, cost: Int64, priority: Priority = .normal, node: Int, at time: Int64,
        isOwners: Bool = true
    ) {
        switch decision.outcome {
        case .allowed where decision.isIsolated: isolated += 1
        case .allowed:
            grants.append(Grant(time: time, node: node, cost: cost, priority: priority))
            if isOwners { heardFromOwners += Int128(terms.time(of: cost, for: .critical) ?? 0) }
        case .limited: limited += 1
        case .unavailable: unavailable += 1
        }
    }

    /// An admission that was not due yet will not happen.
    mutating func withdraw(admission number: Int) { admitted.removeAll { $0.number == number } }

    mutating func refusedLocally() { limited += 1 }

    /// Some of the admitted virtual time was put back unused. It may be admitted again.
    mutating func returned(_ span: Int64, at time: Int64, number: Int) {
        admitted.append(Admission(time: time, span: -span, number: number))
    }

    /// The tokens that callers were granted, and those that one ideal bucket would have granted for the same requests.
    /// `room` is the part of the bucket that they may use, in nanoseconds; nil for all of it.
    package func comparison(from: Int64 = 0, to: Int64 = .max, room: Int64? = nil) -> (granted: Int64, ideal: Int64) {
        var tat: Int64 = .min
        var ideal: Int64 = 0
        for (time, cost) in offered where time < to {
            guard let span = terms.time(of: cost, for: .critical) else { continue }
            let start = max(tat, time)
            guard start + span <= time + (room ?? terms.tolerance) + maximumWait else { continue }
            tat = start + span
            if time >= from { ideal += cost }
        }
        return (grants.reduce(0) { $0 + ($1.time >= from && $1.time < to ? $1.cost : 0) }, ideal)
    }

    /// How long an ideal bucket that has made the same admissions needs to fill at `time`, in nanoseconds.
    func idealLead(at time: Int64) -> Int64 {
        var tat: Int64 = 0
        for admission in admitted.sorted(by: { ($0.time, $0.number) < ($1.time, $1.number) }) {
            tat = max(tat, admission.time) + admission.span
        }
        return max(0, tat - time)
    }

    /// The admissions that callers have heard of, as if each had happened at this one of its possible times.
    func asHeard(at moment: (TokenUse) -> Int64) -> Ledger {
        var ledger: Ledger = self
        ledger.admitted = uses.filter { !$0.isGiveBack }.map { use in
            Admission(time: moment(use), span: terms.time(ofCharge: use.tokens - (use.rest?.tokens ?? 0)) ?? 0)
        }
        return ledger
    }

    /// The most virtual time that was admitted within `window` nanoseconds, among the admissions since `start`.
    func busiest(_ window: Int64, since start: Int64) -> Double {
        let recent = admitted.filter { $0.time >= start && $0.span > 0 }.sorted { $0.time < $1.time }
        var (first, sum, most) = (0, 0.0, 0.0)
        for admission in recent {
            sum += Double(admission.span)
            while recent[first].time < admission.time - window {
                sum -= Double(recent[first].span)
                first += 1
            }
            most = max(most, sum)
        }
        return most
    }

    /// The number of requests that have got no decision from an owner or an allowance.
    var undecided: Int { offered.count - grants.count - limited }

    /// Granted tokens as a fraction of what an ideal bucket would have granted.
    package func utilisation(from: Int64 = 0, to: Int64 = .max) -> Double {
        let (granted, ideal) = comparison(from: from, to: to)
        return ideal == 0 ? 1 : Double(granted) / Double(ideal)
    }

    package func granted(node: Int, from: Int64 = 0, to: Int64 = .max) -> Int64 {
        grants.reduce(0) { $0 + ($1.node == node && $1.time >= from && $1.time < to ? $1.cost : 0) }
    }

    package func granted(_ priority: Priority, from: Int64 = 0, to: Int64 = .max) -> Int64 {
        grants.reduce(0) { $0 + ($1.priority == priority && $1.time >= from && $1.time < to ? $1.cost : 0) }
    }

    /// The time from `time` to the next grant.
    package func firstGrant(after time: Int64) -> Int64? {
        grants.lazy.filter { $0.time > time }.map { $0.time - time }.min()
    }

    /// The longest time without a grant between `from` and `to`.
    package func longestGap(from: Int64, to: Int64) -> Int64 {
        var last = from
        var longest: Int64 = 0
        for time in grants.map(\.time).filter({ $0 > from && $0 < to }).sorted() + [to] {
            longest = max(longest, time - last)
            last = time
        }
        return longest
    }
}

extension BucketTerms {
    /// The tokens that a span of virtual time is worth.
    package func worth(of span: Int64) -> Double { Double(span) / Double(emissionInterval) * Double(unit) }

    func hasSameRate(as other: BucketTerms) -> Bool { emissionInterval == other.emissionInterval && unit == other.unit }
}
