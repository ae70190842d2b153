extension Mutant {
    private static let accountCalls: String = "Sources/Core/Judge/Calls/Judge.swift"
    private static let reservations: String = "Sources/Core/Judge/Calls/Returns.swift"
    private static let examiner: String = "Sources/Core/Judge/Calls/Examiner.swift"
    private static let accountStore: String = "Sources/Core/Accounts/Store/AccountStore.swift"
    private static let counterTerms: String = "Sources/Core/Judge/Windows/CounterTerms.swift"

    /// Bugs against the statements of docs/internals/model.md. They show that the judge allows too much, if it does.
    static let model: [Mutant] = refusals + windowsAndRates + accounts + calls

    // MARK: - Refusals and blocks

    private static let refusals: [Mutant] = [
        Mutant(
            "model.refusal-keeps-tokens",
            "A refused call does not return the tokens of its other rates (statement 1).",
            .insert(
                "for i in accounts.indices { accounts[i].bucket = tried[i].bucket }",
                before: "let (answers, isHopeless) = refuse(", in: accountCalls)),
        Mutant(
            "model.names-the-shorter-wait",
            "A refusal by a quota or a block ignores the longer wait of the rate (statement 1).",
            .remove(
                "decision.wait(atLeast: rate?.wait)", in: "Sources/Core/LimiterCore/Accounts/AccountView.swift")),
        Mutant(
            "model.invalid-call-blocks",
            "A call that can never pass blocks a key that is over its rate (statement 1).",
            .remove("penalty.block = nil", in: accountCalls)),
        Mutant(
            "model.lock-out-forgotten",
            "A refusal says that the key is blocked, but the log does not store the block (statement 2).",
            .remove("account.block = block", in: ruling)),
    ]

    // MARK: - Windows and rates

    private static let windowsAndRates: [Mutant] = [
        Mutant(
            "model.calendar-moves-the-end",
            "Another calendar moves the end of an open window (statement 3).",
            .expression("!keepsEnds", becomes: "true", in: counterTerms)),
        Mutant(
            "model.short-window-is-full",
            "A window that begins late has the tokens of a whole one (statement 3).",
            .remove("shorten(&new, toBeginAt: known.end)", in: counterTerms)),
        Mutant(
            "model.plan-waits-for-a-request",
            "A stored plan changes the rate only at the key's next request (statement 4).",
            .remove(
                "owner.follow(plan, of: account.id, in: account.range, state: replica.state, now: now)",
                in: "Sources/Cluster/NodeRuntime/NodeRuntime.swift")),
        Mutant(
            "model.follows-any-leap",
            "The cluster follows wall clocks that leap a year ahead (statement 7).",
            .expression(
                "reading.wall - running > ClusterClock.longestLeap", becomes: "false",
                in: "Sources/Core/Judge/Time/ClusterClock.swift")),
    ]

    // MARK: - Loading, judging and saving

    private static let accounts: [Mutant] = [
        Mutant(
            "model.permits-do-not-add-up",
            "Each permit of a call is judged as if its key had no other (statement 1).",
            .expression(
                "tried[permit.key]", becomes: "(isAlone ? tried : accounts)[permit.key]",
                within: "examine(permit, of: tried[permit.key]", in: accountCalls)),
        Mutant(
            "model.last-quota-decides",
            "Of a key's quotas, only the last one can refuse (statement 1).",
            .expression(
                "min(room, window.room.map { $0 + credits + window.overageLeft } ?? .max)",
                becomes: "window.room.map { $0 + credits + window.overageLeft } ?? room",
                in: "Sources/Core/Judge/Calls/QuotaSurvey.swift")),
        Mutant(
            "model.refused-permit-sets-no-rate",
            "A refused call of several permits leaves its keys under their earlier rates (statement 4).",
            .expression("penalty.answer.result != .refused(by: .block)", becomes: "false", in: accountCalls)),
        Mutant(
            "model.late-charge-brings-a-name-back",
            "A charge for a job from before an erasure counts, and names the key again (statement 14).",
            .expression("account.setting.outlivesErasure", becomes: "false", in: examiner)),
        Mutant(
            "model.save-forgets-terms",
            "The store does not save the credits that a call has spent (statement 5).",
            .expression(
                "account.terms", becomes: "(details.terms[id] ?? account.terms)", within: "details.store(account.terms",
                in: accountStore)),
        Mutant(
            "model.load-returns-an-ended-block",
            "A key is loaded with a block that has ended, until a sweep finds that (statement 2).",
            .expression("$0.until > clock.time", becomes: "$0.until > 0", in: accountStore)),
    ]

    // MARK: - Reservations, ids and credits

    private static let calls: [Mutant] = [
        Mutant(
            "model.crash-forgets-turns",
            "After a crash, tokens that come back free the places of requests that still wait (statement 9).",
            .remove(
                "if handovers[range] == nil { tenures[range].inheritQueues(log: state[range]) }",
                in: "Sources/Cluster/Owners/Owner/Owner.swift")),
        Mutant(
            "model.dead-turn-goes-to-a-larger-call",
            "A call gets a dead turn that has fewer tokens than it costs (statement 9).",
            .expression(
                "time <= turn.place.length", becomes: "true", in: "Sources/Cluster/Owners/Tenure/Turns.swift")),
        Mutant(
            "model.log-gives-a-dead-turn-to-a-larger-call",
            "The log gives a call a dead turn that has fewer tokens than it costs (statement 9).",
            .expression("time <= $0.time", becomes: "time > 0", in: loggedBucket)),
        Mutant(
            "model.rest-goes-to-any-window",
            "A reservation's rest goes back to the window that is open at its end (statement 5).",
            .expression("part.time", becomes: "now.time", within: "count: rest, time: part.time", in: reservations)),
        Mutant(
            "model.rest-keeps-credits",
            "A reservation's rest does not bring back the credits that paid for it (statement 5).",
            .remove(
                "account.addCredits(credits)", within: "account.addCredits(credits) account.newCredits += credits",
                in: reservations)),
        Mutant(
            "model.permits-forget-their-id",
            "The log does not keep the idempotency key of a call for several permits (statement 8).",
            .remove(
                "if result == .admitted { calls.remember(request, under: policy, receipt: receipt, at: now) }",
                in: "Sources/Core/Accounts/Operations/CallStep.swift")),
        Mutant(
            "model.grant-forgets-its-id",
            "The log does not keep the idempotency key of a change (statement 8).",
            .expression(
                "CallID(of: request)", becomes: "CallID?.none", within: "if let call = CallID(of: request)",
                in: "Sources/Core/Accounts/Operations/ChangeStep.swift")),
        Mutant(
            "model.loser-stays-counted",
            "A call that the log refuses for one quota stays counted in its others (statement 1).",
            .insert(
                "for i in accounts.indices { accounts[i].tallies = tried[i].tallies }",
                before: "let result: CallResult = results[first]", in: accountCalls)),
    ]
}
