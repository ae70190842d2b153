import MillraceLimiterCore

/// A call for tokens as a client has it: with names instead of buckets, and with the id that all its attempts share.
struct ClientCall {
    struct Permit {
        var rule: Rule
        var key: String
        var plan: String?
        var cost: Int64
    }

    enum Kind {
        case acquire
        /// Its life is in nanoseconds.
        case reserve(life: Int64)
        /// The costs of its permits are the tokens that were used.
        case commit(reservation: UInt64)
        case charge
    }

    struct Answer {
        var decision: Decision
        var joint: JointAnswer?
        /// The id of its reservation, if it has made one.
        var reservation: UInt64 = 0
        /// Whether the cluster keeps the call's id.
        var isRemembered: Bool = false
        /// How long its caller must still wait, in nanoseconds.
        var turn: Int64 = 0
    }

    var kind: Kind
    var permits: [Permit]
    var priority: Priority = .normal
    let id: IdempotencyKey
    /// Whether it takes back the call that it describes.
    var isUndo: Bool = false

    /// Whether it waits for the log under any rule. Otherwise only some rules use its id.
    var insistsOnID: Bool { if case .acquire = kind { false } else { true } }

    var needsLog: Bool { insistsOnID || permits.contains(where: \.rule.isMeter) }

    /// How long its rule may let it wait for its turn, in nanoseconds.
    var longestDelay: Int64 { permits.count == 1 && !insistsOnID && !isUndo ? permits[0].rule.maximumWait : 0 }

    /// Makes one attempt in a node or in an embedded client. `heard` may be called within an event of that process.
    ///
    /// `wait` replaces the delay that the rule allows.
    func submit(
        by caller: SimulatedCluster.Caller, within wait: Int64?, _ cluster: SimulatedCluster,
        heard: @escaping (Answer) -> Void
    ) {
        guard let found = resolved(by: caller.directory) else {
            return heard(Answer(decision: .unavailable(.starting, limit: 0)))
        }
        if !isUndo, isRequest, let large = found.first(where: { $0.bucket.rejects($0.cost) }) {
            return heard(Answer(decision: .neverPasses(limit: large.bucket.burst)))
        }
        let usesID: Bool =
            insistsOnID
            || (caller.node == nil ? caller.directory.isMetered(found) : caller.directory.usesAutomaticIDs(found))
        // A call that has not used its id cannot be undone.
        guard usesID || !isUndo else { return heard(Answer(decision: .admitted(limit: 0))) }
        let reservation: UInt64 = insistsOnID ? cluster.draws.next(.callers) | 1 : 0
        var call: Call = call(for: found, within: wait, reservation: reservation)
        if usesID { call = call.idempotent(by: id).attempted(as: isRequest ? .only : nil) }
        for (permit, named) in zip(found, permits) {
            cluster.leaveOutOfBooks(permit.bucket, key: named.key, in: caller.directory)
        }
        cluster.submit(call, by: caller) { answer in
            heard(
                Answer(
                    decision: answer.decision, joint: answer.joint,
                    reservation: answer.joint?.reservation ?? reservation, isRemembered: usesID,
                    turn: isRequest && !isUndo && answer.decision.isAllowed ? answer.decision.dueIn : 0))
        }
    }

    /// Why no node takes such a call; nil if they do.
    func refusal(by directory: RuleDirectory) -> ForbiddenMove? {
        guard let found = resolved(by: directory) else { return nil }
        do { try directory.checkMoves(by: call(for: found, within: nil, reservation: 1).request) } catch {
            return error
        }
        return nil
    }

    /// Whether it asks for tokens, and can be refused or undone.
    private var isRequest: Bool {
        switch kind {
        case .acquire, .reserve: true
        case .commit, .charge: false
        }
    }

    /// Nil if a rule is missing.
    private func resolved(by directory: RuleDirectory) -> [JointCall.Permit]? {
        var found: [JointCall.Permit] = []
        for permit in permits {
            guard var bucket = directory.bucket(rule: permit.rule.name, key: permit.key, plan: permit.plan) else {
                return nil
            }
            bucket.listsLimits = true
            found.append(
                JointCall.Permit(bucket: bucket.with(priority), key: Array(permit.key.utf8), cost: permit.cost))
        }
        return found
    }

    private func call(for found: [JointCall.Permit], within wait: Int64?, reservation: UInt64) -> Call {
        guard !isUndo else { return Call(undoing: found, key: id, attempt: .only) }
        return switch kind {
        case .acquire where found.count == 1:
            Call(taking: found[0].cost, from: found[0].bucket, key: Array(permits[0].key.utf8), within: wait)
        case .acquire: Call(taking: found)
        case .reserve(let life): Call(reserving: found, id: reservation, life: life).billingProgress()
        case .commit(let open): Call(ending: open, actual: .each(found.map(\.cost)), of: found.map(\.bucket))
        case .charge: Call(charging: found)
        }
    }
}
