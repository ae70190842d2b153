import MillraceLimiterCore

/// The request for the tokens of a rule.
extension Session {
    /// The arguments of `MR.ACQUIRE` after the key.
    private struct Wishes {
        var cost: Int64 = 1
        var priority: Priority?
        var plan: UnsafeRawBufferPointer?
        var id: (key: IdempotencyKey, text: UnsafeRawBufferPointer)?
    }

    /// `MR.ACQUIRE rule key [cost [CRITICAL]] [PLAN name] [ID id]`
    mutating func acquire(_ bytes: UnsafeRawBufferPointer) {
        let name: UnsafeRawBufferPointer = parser.argument(1, in: bytes)
        let key: UnsafeRawBufferPointer = parser.argument(2, in: bytes)
        guard let wishes = wishes(bytes), isShortEnough(key, prefixBytes: 0), isNotNegative(wishes.cost, called: "cost")
        else { return }
        guard !key.isEmpty else {
            return refuse(.badArguments, "ERR the key is empty; use 1 to \(Rule.maximumKeyBytes) bytes")
        }
        guard let directory else { return refuse(.starting, Decision.Cause.starting.errorText) }
        guard var bucket = directory.bucket(rule: name.bytes, key: key.bytes)?.with(wishes.priority ?? .normal) else {
            return refuse(
                .unknownRules, "ERR no such rule '\(Session.text(name))'; 'millrace rules list' shows all rules")
        }
        guard !directory.hasOnlySlots(bucket) else {
            return refuse(.badArguments, "ERR rule '\(Session.text(name))' limits only slots; take one with MR.ENTER")
        }
        // The reply needs a quota's own figures if its overage has no number.
        bucket.listsLimits =
            bucket.isAccount && directory.policy(of: bucket)?.tiers.contains { $0.overage == Overage.unlimited } == true
        bucket.isBrief = !bucket.isWatched && !bucket.listsLimits
        let mayRepeat: Bool = wishes.id != nil && wishes.cost > 0
        if mayRepeat {
            do { try directory.checkMove(of: bucket, for: .idempotencyKey) } catch {
                return refuse(.badArguments, "ERR \(error.detail); omit ID, or \(error.changeOfRule)")
            }
        }
        if let plan = wishes.plan.map({ Session.text($0) }) {
            if let planned = directory.bucket(bucket, plan: plan) {
                bucket = planned
            } else {
                let plans: [String] = directory.rule(of: bucket)?.plans.map(\.name) ?? []
                let advice: String = plans.isEmpty ? "omit PLAN" : "use one of \(plans.joined(separator: ", "))"
                let text: String = "ERR rule '\(Session.text(name))' has no plan '\(plan)'; \(advice)"
                guard mayRepeat else { return refuse(.badArguments, text) }
                (bucket.isForRepeats, unknownPlanText) = (true, text)
            }
        }
        if bucket.rejects(wishes.cost) {
            guard mayRepeat else {
                return refuse(.aboveBurst, Session.text(ofCost: wishes.cost, above: bucket, rule: Session.text(name)))
            }
            bucket.isForRepeats = true
        }
        let id: CallIdentity? = wishes.id.map {
            CallIdentity(key: $0.key, note: directory.hasJournal(bucket) ? try? CallNote(id: Array($0.text)) : nil)
        }
        ask(bucket, key: key, cost: wishes.cost, id: id, drift: directory.drift)
    }

    /// Adds an error if they are wrong.
    private mutating func wishes(_ bytes: UnsafeRawBufferPointer) -> Wishes? {
        var wishes = Wishes()
        var at: Int = 3
        while at < parser.argumentCount {
            let word: UnsafeRawBufferPointer = parser.argument(at, in: bytes)
            if word.spells("plan"), wishes.plan == nil, at + 1 < parser.argumentCount {
                at += 1
                wishes.plan = parser.argument(at, in: bytes)
            } else if word.spells("id"), wishes.id == nil, at + 1 < parser.argumentCount {
                at += 1
                let text: UnsafeRawBufferPointer = parser.argument(at, in: bytes)
                guard let id = IdempotencyKey(text.bytes) else {
                    refuse(.badArguments, "ERR an ID must have 1 to \(IdempotencyKey.maximumBytes) bytes")
                    return nil
                }
                wishes.id = (id, text)
            } else if word.spells("plan") || word.spells("id") || wishes.priority != nil {
                refuse(.badArguments, wrongNumberText(.acquire))
                return nil
            } else if at == 3 {
                guard let cost = integer(at, bytes) else { return nil }
                wishes.cost = cost
            } else if word.spells("critical") || word.spells("normal") {
                wishes.priority = word.spells("critical") ? .critical : .normal
            } else {
                refuse(.badArguments, "ERR no such priority '\(Session.text(word))'; use CRITICAL or NORMAL")
                return nil
            }
            at += 1
        }
        return wishes
    }

    static func text(ofCost cost: Int64, above bucket: RequestedBucket, rule: String) -> String {
        guard !bucket.isAccount else {
            return "ERR a cost of \(cost) is above the most that rule '\(rule)' admits at a time, which is "
                + "\(bucket.burst); ask for less, or raise its limits"
        }
        return "ERR a cost of \(cost) is above the burst of rule '\(rule)', which is \(bucket.burst)"
            + (bucket.isPartlyClosed ? " for requests of normal priority" : "")
            + "; ask for less at a time, or raise the burst"
    }
}
