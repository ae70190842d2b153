extension Mutant {
    private static let keptWindows: String = "Sources/Core/Judge/Windows/Bookkeeper.swift"
    private static let planEnds: String = "Sources/Core/Judge/Key/KeyChanges.swift"
    private static let refunds: String = "Sources/Core/Judge/Key/KeyChanges.swift"
    private static let notices: String = "Sources/Core/Judge/Windows/Notifier.swift"

    /// Bugs in kept windows, planned ends, refunds, notices and erasing (docs/internals/log.md, "Accounts").
    static let customers: [Mutant] = [
        Mutant(
            "model.silent-key-loses-its-windows",
            "The counter of a silent key goes after one more window, whatever its rule keeps.",
            .remove(
                "counter.keptUntil = max(counter.keptUntil, UInt32(keeping: counter.end, for: span))",
                in: "Sources/Core/Judge/Windows/CounterTerms.swift")),
        Mutant(
            "model.new-window-drops-a-row",
            "A new window pushes the one before the last out of the export.",
            .remove("leaving.append(before)", in: keptWindows)),
        Mutant(
            "model.ended-plan-stays-on-the-bill",
            "The open window of a silent key is billed under a plan that has ended.",
            .remove("bookkeeper.update(&account, as: customer)", in: planEnds)),
        Mutant(
            "model.later-plan-keeps-the-end",
            "A plan that is stored later still ends when the one before would have.",
            .statements(
                "setPlan(name, of: &account, key: item.key)",
                become: "let end = account.planEnd; setPlan(name, of: &account, key: item.key); account.planEnd = end",
                in: "Sources/Core/Judge/Key/KeyChanges.swift")),
        Mutant(
            "model.reserved-tokens-are-spent",
            "Refunds and notices take the tokens of an open reservation for spent.",
            .remove("self[counter: terms.id].held = present", in: "Sources/Core/Judge/Key/Account.swift")),
        Mutant(
            "model.refund-keeps-credits",
            "A refund does not return the credits that its tokens have taken.",
            .remove("account.addCredits(credits)", in: refunds)),
        Mutant(
            "model.notice-comes-twice",
            "A window gets a notice again with each further call.",
            .expression("percent > told", becomes: "percent >= told", within: "percent > told {", in: notices)),
        Mutant(
            "model.erased-key-keeps-its-windows",
            "An erased key that comes back has its earlier windows again.",
            .expression("nil", becomes: "kept", within: "kept: nil", in: "Sources/Core/Judge/Key/Account.swift")),
    ]
}
