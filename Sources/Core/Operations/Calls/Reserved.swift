package import MillraceLimiterCore

/// A reservation as the log has it, so that any node can end it.
public struct Reserved: Hashable, Sendable {
    /// The tokens of one permit.
    package struct Part: Hashable, Sendable {
        /// The identity of the key, at its owner too.
        package var account: BucketID
        /// The hash of its rule; 0 if it has none.
        package var rule: UInt64
        package var cost: Int64
        /// Nil if no quota has counted the tokens.
        package var limits: AccountLimits?
        /// When they were counted. The log fills it in if it is 0.
        package var time: Int64 = 0
        /// Where they were counted. The log fills it in. The first one has the credits, and nil takes nothing back.
        package var counters: [BucketID?] = []
        /// The part of its cost that credits have paid for. The log fills it in with the time.
        package var credits: Int64 = 0
        /// The overage that its row had before. Its credits do not pay for that when its rest comes back. From log
        /// format 16 on, the row itself notes that.
        package var earlierOverage: Int64 = 0
        /// How long after ``time`` a new window or a reset has first ended its key's windows. The key forgets a window
        /// that its expiry empties, so a late commit could not find that end otherwise.
        package var windowsEndedAfter: Int64?
        /// The highest number that its caller has reported as used.
        package var progress: Int64 = 0
        package var rate: Rate?
        /// The key's bytes, if a trial or a recording must hear what was used.
        package var watchedKey: [UInt8] = []

        /// Whether its key was erased since.
        package var isErased: Bool = false

        /// Longer keys are not watched.
        package static let maximumKeyBytes: Int = 512

        package init(account: BucketID, rule: UInt64, cost: Int64) {
            (self.account, self.rule, self.cost) = (account, rule, cost)
        }

        /// The plan that has counted it.
        package var plan: PlanID { limits?.plan ?? .none }
    }

    /// The token bucket that a part was taken from.
    package struct Rate: Hashable, Sendable {
        package var bucket: BucketID
        package var range: RangeID
        package var takenAt: AxisTime
        /// How long the tokens take to drain at the fastest rate that the key has had since, in nanoseconds.
        package var drainTime: Int64

        package init(bucket: BucketID, range: RangeID, takenAt: AxisTime, drainTime: Int64) {
            (self.bucket, self.range, self.takenAt, self.drainTime) = (bucket, range, takenAt, drainTime)
        }
    }

    package var id: UInt64
    /// In nanoseconds of steady time.
    package var life: Int64
    /// A hash of its caller's address.
    package var caller: UInt64
    /// The tokens that its caller has asked of each permit.
    package var cost: Int64
    package var parts: [Part]
    /// Whether its expiry bills the progress of its parts, and not all their tokens.
    package var billsProgress: Bool = false
    /// Those of its call. The log fills them in.
    package var key: IdempotencyKey?
    package var note: CallNote?

    /// A week. Without such an age, those of dead callers could fill the table for years.
    package static let staleAge: Int64 = 7 * 86_400_000_000_000

    package init(id: UInt64, life: Int64, caller: UInt64, cost: Int64, parts: [Part]) {
        (self.id, self.life, self.caller, self.cost, self.parts) = (id, life, caller, cost, parts)
    }

    /// The id under which a key's rate keeps the tokens of one part. Several parts may be for the same key.
    package func place(ofPart index: Int) -> UInt64 { id ^ UInt64(index) << 56 }

    /// Notes what was used so far. The numbers must fit its permits.
    package mutating func noteProgress(_ used: ActualCosts) -> ProgressOutcome {
        guard billsProgress else { return .notWanted }
        // A permit that a shadow rule has refused holds nothing, and never uses too many.
        if let i = parts.indices.first(where: { parts[$0].cost > 0 && used[$0] > parts[$0].cost }) {
            return .aboveReserved(permit: i, reserved: parts[i].cost)
        }
        for i in parts.indices { parts[i].progress = max(parts[i].progress, used[i]) }
        return .noted(parts.map(\.progress))
    }

    /// Notes that a key has got another rate.
    package mutating func drain(_ account: BucketID, interval: Int64, unit: Int64) {
        for i in parts.indices where parts[i].account == account {
            guard let known = parts[i].rate?.drainTime else { continue }
            let time: Int64 = (Amount(parts[i].cost / unit) * interval).value
            parts[i].rate!.drainTime = min(known, time)
        }
    }

    /// What a change of a key does to its reservations.
    package enum Change: Sendable {
        /// The key was reset, which has returned the tokens of its rate already.
        case forgetRate
        /// A counter's usage since this time was replaced. An earlier window still gets its rest.
        case forgetCounter(BucketID, since: Int64)
        /// The key's open windows end early.
        case endWindows(at: Int64)
        /// Nothing comes back to an erased key.
        case erase(marks: Bool)
    }

    /// What its expiry bills: its progress, or else all its tokens.
    package var billedAtExpiry: ActualCosts { .each(parts.map(billsProgress ? \.progress : \.cost)) }

    package mutating func apply(_ change: Change, to account: BucketID) {
        for i in parts.indices where parts[i].account == account {
            switch change {
            case .forgetRate: parts[i].rate = nil
            case .forgetCounter(let counter, let since):
                if parts[i].time >= since { parts[i].counters = parts[i].counters.map { $0 == counter ? nil : $0 } }
            case .endWindows(let time):
                guard parts[i].windowsEndedAfter == nil, parts[i].time < time else { continue }
                parts[i].windowsEndedAfter = time - parts[i].time
            case .erase(let marks):
                (parts[i].counters, parts[i].credits, parts[i].rate, parts[i].watchedKey) = ([], 0, nil, [])
                parts[i].isErased = marks
                if parts.allSatisfy(\.isErased) { note = nil }
            }
        }
    }
}
