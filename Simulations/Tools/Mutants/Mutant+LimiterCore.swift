extension Mutant {
    private static let directory = "Sources/Core/LimiterCore/Rules/RuleDirectory.swift"
    private static let returns = "Sources/Core/LimiterCore/Table/AllowanceTable+Returns.swift"
    private static let table = "Sources/Core/LimiterCore/Table/AllowanceTable.swift"
    private static let time = "Sources/Core/LimiterCore/Buckets/Time.swift"

    static let limiter: [Mutant] = allowances + returnedTokens

    private static let allowances: [Mutant] = [
        Mutant(
            "limiter.spends-expired",
            "A span is spent from its own start, and not from the axis, so that it never expires (design, section 2).",
            .expression(
                "max(table[at].start, axis)", becomes: "table[at].start",
                within: "let x = max(table[at].start, axis)", in: table)),
        Mutant(
            "limiter.spends-extras-twice",
            "Spending from an extra span does not use it up (design, section 2).",
            .remove("extras[Int(index) - 1].start = x &+ time", in: table)),
        Mutant(
            "limiter.mixes-epochs",
            "A live span takes on the lower bracket of another epoch (design, section 4).",
            .expression(
                "table[at].tag == tag", becomes: "true", within: "if table[at].tag == tag {", in: table)),
        Mutant(
            "limiter.ignores-drift",
            "Clocks are assumed to run at the same rate (design, section 4).",
            .insert("return ns", before: "let product = UInt64(bitPattern: ns)", in: time)),
        Mutant(
            "limiter.continues-too-fast",
            "A new owner continues the axis at `1 + rho` of its own clock's rate, and not at `1 - rho` (design, section 4).",
            .expression("ns - (longest(ns) - ns)", becomes: "longest(ns)", in: time)),
        Mutant(
            "limiter.identity-without-version",
            "A rule's buckets keep their identities when the rule changes (design, section 2).",
            .expression(
                "compiled[index].version", becomes: "0", within: "identity: (compiled[index].version, variant)",
                in: directory)),
        Mutant(
            "limiter.refuses-ahead-of-clock",
            "A holder refuses whenever the owner's `tat` is ahead of the clock, as if there were no burst (design, section 5).",
            .expression("latest < table[at].tat", becomes: "axis &- time < table[at].tat", in: table)),
    ]

    // MARK: - Tokens that go back

    private static let returnedTokens: [Mutant] = [
        Mutant(
            "limiter.returns-and-keeps",
            "The rest of an allowance goes to the owner, but stays in the table, too (design, section 5).",
            .remove("stored.start = rest.end.ns", in: returns))
    ]
}
