extension Mutant {
    static let loggedBucket: String = "Sources/Core/Judge/Rates/LoggedBucket.swift"
    private static let rateRuling: String = "Sources/Core/Judge/Rates/RateRuling.swift"
    private static let accountRates: String = "Sources/Core/Judge/Rates/KeyRate.swift"
    private static let refillClock: String = "Sources/Core/Judge/Time/RefillClock.swift"
    private static let refillWatch: String = "Sources/Core/Accounts/Proposing/RefillWatch.swift"
    private static let stateMoves: String = "Sources/Cluster/ClusterState/ReplicatedState+Moves.swift"
    private static let ownerMoves: String = "Sources/Cluster/Owners/Owner/Owner+Moves.swift"

    /// Bugs in the rates that the log counts (design, "A rule has one home").
    static let loggedRates: [Mutant] = moves + loansAndTurns + clockOfRates

    // MARK: - The move

    private static let moves: [Mutant] = [
        Mutant(
            "rates.move-forgets-usage",
            "The log starts the keys of a rule that has moved with full buckets.",
            .remove("new.inherit(rate.convert(time, to: new.cell.rate))", in: accountRates)),
        Mutant(
            "rates.move-skips-bounds",
            "An owner says that it has followed a move, but has not written down what it has admitted on slack.",
            .remove("tenures[range].writeDown(limits, log: state[range], axis: axis)", in: ownerMoves)),
        Mutant(
            "rates.decides-before-arrival",
            "The log decides a key before its owner has handed it over.",
            .expression("home?.awaited ?? 0", becomes: "UInt64(0)", in: accountRates)),
        Mutant(
            "rates.owner-goes-on",
            "An owner still serves a rule that has moved, for holders that have not heard of the move.",
            .expression(
                "rates.version == key.version && !rates.isInLog", becomes: "rates.version == key.version",
                in: "Sources/Cluster/Owners/Owner/RulesInForce.swift")),
        Mutant(
            "rates.move-forgets-a-crash",
            "A rule moves just after a crash, and the log ignores what the dead owner has admitted on slack.",
            .expression("doubt(in: range)", becomes: "Int64(0)", in: stateMoves)),
    ]

    // MARK: - Loans, turns and rests

    private static let loansAndTurns: [Mutant] = [
        Mutant(
            "rates.loans-do-not-count",
            "The log admits the tokens that it has lent once more.",
            .expression("bucket.lent", becomes: "Int64(0)", within: "standing.lent = bucket.lent", in: rateRuling)),
        Mutant(
            "rates.spent-loan-is-forgotten",
            "A loan ends, and what was spent of it does not count.",
            .expression("loan.tokens - unspent", becomes: "Int64(0)", in: loggedBucket)),
        Mutant(
            "rates.loan-counts-whole",
            "A loan ends, and its unspent tokens stay used.",
            .expression("loan.tokens - unspent", becomes: "loan.tokens", in: loggedBucket)),
        Mutant(
            "rates.expired-loan-comes-back",
            "The tokens of a loan that nobody has ended are free again.",
            .statements(
                "add(cell.rate.time(of: self.pledges.loans.removeFirst().tokens), at: loan.until)",
                become: "self.pledges.loans.removeFirst()", in: loggedBucket)),
        Mutant(
            "rates.drained-rest-comes-back",
            "A reservation's rest comes back although it has drained, and frees the tokens of later calls.",
            .expression(
                "min(time, pledges.places.remove(at: at).end - now, used)",
                becomes: "min(time, max(used, pledges.places.remove(at: at).end - now), used)", in: loggedBucket)),
        Mutant(
            "rates.rest-passes-turns",
            "A reservation's rest comes back while a later turn waits, so two turns come at once.",
            .expression("hasTurns", becomes: "false", within: "free(hasTurns ? 0", in: loggedBucket)),
    ]

    // MARK: - The clock of rates

    private static let clockOfRates: [Mutant] = [
        Mutant(
            "rates.outage-refills-nothing",
            "The clock of rates loses the time between two leaders.",
            .expression("estimate.run == run && run != 0", becomes: "false", in: refillClock)),
        Mutant(
            "rates.believes-one-wall-clock",
            "A leader that has rebooted measures the outage by its own wall clock alone.",
            .expression("votes.count / 2", becomes: "0", in: refillWatch)),
        Mutant(
            "rates.clock-gains",
            "A leader takes its clock for slow, and not for fast.",
            .expression(
                "drift.shortest(max(0, now - own!.since))", becomes: "drift.longest(max(0, now - own!.since))",
                in: refillWatch)),
    ]
}
