extension Mutant {
    private static let accountAllowances = "Sources/Core/LimiterCore/Accounts/AccountAllowances.swift"
    private static let accountChanges = "Sources/Core/Judge/Key/KeyChanges.swift"
    private static let storeCoding = "Sources/Core/Accounts/Store/AccountStore+Coding.swift"
    private static let accountLoans = "Sources/Cluster/Holders/Accounts/OpenAccounts.swift"
    private static let proposers = "Sources/Core/Accounts/Records/Proposers.swift"
    private static let clusterClock = "Sources/Core/Judge/Time/ClusterClock.swift"
    private static let runtime = "Sources/Cluster/NodeRuntime/NodeRuntime.swift"
    static let ruling: String = "Sources/Core/Judge/Calls/Examiner.swift"
    private static let survey = "Sources/Core/Judge/Calls/QuotaSurvey.swift"
    private static let windows = "Sources/Core/Judge/Calls/Returns.swift"
    private static let wallClocks = "Sources/Core/Accounts/Proposing/WallClocks.swift"

    /// Bugs in the rules of "Quotas" in docs/internals/proof.md.
    static let quotas: [Mutant] = counts + clocks + changedKeys + lostTokens

    // MARK: - What a window counts

    private static let counts: [Mutant] = [
        Mutant(
            "quotas.allowance-not-counted",
            "The log does not count an allowance as used.",
            .expression(
                "counted + lent", becomes: "counted", in: "Sources/Core/Judge/Calls/Ruling.swift")),
        Mutant(
            "quotas.batch-twice",
            "The log applies a repeated batch again.",
            .expression("batch.number > known.number", becomes: "true", in: proposers)),
        Mutant(
            "quotas.returns-to-any-window",
            "Tokens come back to a later window than the one that has counted them, or after a reset.",
            .expression("time >= counter.start", becomes: "true", within: "Bool = time >= counter.start", in: windows)),
        Mutant(
            "quotas.snapshot-forgets-usage",
            "A replica that is read from a snapshot has no counters.",
            .remove("keys.setCounter(id, of: id, to: counter)", in: storeCoding)),
    ]

    // MARK: - When windows begin and end

    private static let clocks: [Mutant] = [
        Mutant(
            "quotas.clock-goes-back",
            "The cluster's clock follows wall clocks that are set back.",
            .insert("time = min(time, reading.wall)", before: "time = min(Period.latestTime,", in: clusterClock)),
        Mutant(
            "quotas.one-wall-clock",
            "The wall clock that is furthest ahead sets the cluster's clock.",
            .expression("voters.count / 2", becomes: "0", in: wallClocks)),
        Mutant(
            "quotas.stamps-without-clocks",
            "A new leader decides by the time of the last batch until it has heard a majority's wall clocks.",
            .insert(
                "if majority(of: shown) == nil { return ClockReading(wall: 0, passed: 0) }",
                before: "guard let agreed =", in: wallClocks)),
        Mutant(
            "quotas.opens-while-lent",
            "After the wall clocks have jumped, a window opens while allowances of the last one are in use.",
            .expression("true", becomes: "false", within: "waitsForLoans = true", in: survey),
            regression: "wall-clocks-jump-while-lent.yaml"),
        Mutant(
            "quotas.outlives-window",
            "An allowance lives as long at the end of a window as at its beginning.",
            .expression(
                "min(AccountAnswer.maximumLife, end - time - endingMargin)",
                becomes: "AccountAnswer.maximumLife",
                in: ruling)),
        Mutant(
            "quotas.life-from-answer",
            "A holder counts the life of an allowance from the answer, and not from its question.",
            .expression(
                "asked.since", becomes: "now", within: "let until: ClockTime = asked.since + answer.life",
                in: accountLoans), regression: "late-allowance-of-a-quota.yaml"),
        Mutant(
            "quotas.allowance-never-ends",
            "A holder spends an allowance until it has the next one.",
            .expression("now < until", becomes: "true", in: accountAllowances),
            regression: "isolated-holder-of-a-quota.yaml"),
        Mutant(
            "quotas.distrust-keeps-allowances",
            "The allowances of accounts stay although the clock is no longer trusted.",
            .remove("accounts.expireAll()", in: "Sources/Core/LimiterCore/Table/AllowanceTable.swift"),
            regression: "suspended-holder-of-a-quota.yaml"),
    ]

    // MARK: - Changes of keys

    private static let changedKeys: [Mutant] = [
        Mutant(
            "quotas.block-ignored",
            "The log admits the requests of a blocked key.",
            .expression(
                "answer.blockedUntil > 0", becomes: "false", within: "case .take where answer.blockedUntil > 0",
                in: ruling)),
        Mutant(
            "quotas.plain-block-ignored",
            "A node does not look for a block if the rule has only a rate.",
            .expression(
                "state.mayBeBlocked(request, at: holder)", becomes: "false",
                in: "Sources/Cluster/NodeRuntime/Callers/CallIntake.swift")),
        Mutant(
            "quotas.plan-resets",
            "A key that gets another plan loses its usage.",
            .insert(
                "if case .plan = item.action { _ = reset(&account, as: customer, under: policy, counters) }",
                before: "return [(done, now.semantics.resetsInPlace ? [] : forgotten)]",
                in: accountChanges)),
    ]

    // MARK: - What a key loses

    private static let lostTokens: [Mutant] = [
        Mutant(
            "quotas.never-returns",
            "A holder keeps the rest of an allowance that has ended.",
            .remove("sendReturned([(allowance.view, allowance.tokens)], now: now)", in: accountLoans)),
        Mutant(
            "quotas.unheard-allowance-kept",
            "A node keeps the allowance of a client that has disconnected.",
            .expression("clients.hasLeft(ClientID(id))", becomes: "id == 0 && id != 0", in: runtime),
            regression: "allowance-for-a-client-that-has-gone.yaml"),
        Mutant(
            "quotas.lends-by-limit",
            "An allowance is an eighth of what is left, whatever its holder has spent.",
            .expression(
                "request.want", becomes: "(request.want > 0 ? Quota.maximumTokens : 0)", within: "min(request.want",
                in: ruling)),
        Mutant(
            "quotas.refusal-by-rate-counts",
            "A request that the rate refuses counts in its quotas.",
            .expression(
                "min(ruling.answer.counted, (Amount(request.cost) * Int64(fitting)).value)",
                becomes: "ruling.answer.counted",
                in: ruling)),
    ]
}
