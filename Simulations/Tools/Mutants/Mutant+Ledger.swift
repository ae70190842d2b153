extension Mutant {
    private static let undoStep: String = "Sources/Core/Accounts/Operations/UndoStep.swift"
    private static let withdrawalStep: String = "Sources/Core/Accounts/Operations/WithdrawalStep.swift"
    private static let returnStep: String = "Sources/Core/Accounts/Operations/ReturnStep.swift"
    private static let callMemory: String = "Sources/Core/Accounts/Records/CallMemory.swift"
    private static let journal: String = "Sources/Core/Accounts/Journal/Journal.swift"
    private static let notifier: String = "Sources/Core/Judge/Windows/Notifier.swift"

    /// Bugs in undo, withdrawal, progress, the notices of refusals and the journal (docs/internals/model.md).
    static let ledger: [Mutant] = undos + withdrawals + releases + contracts + laterNotices + lines

    private static let undos: [Mutant] = [
        Mutant(
            "model.late-attempt-counts",
            "An attempt that arrives after its undo is counted (statement 15).",
            .remove("if case .undone = standing { return .known(.conflict, firstResult: 0) }", in: callMemory)),
        Mutant(
            "model.any-caller-undoes",
            "An undo takes a call back although another invocation was told that it has passed (statement 15).",
            .expression("claim.callers == 1", becomes: "true", in: undoStep)),
        Mutant(
            "model.undo-keeps-credits",
            "An undo does not return the credits that its call has paid (statement 15).",
            .remove("account.addCredits(freed)", in: "Sources/Core/Judge/Calls/Returns.swift")),
        Mutant(
            "model.undo-frees-reserved-tokens",
            "After a refund, an undo takes off tokens that a reservation holds (statement 15).",
            .remove("books.noteHolds(of: &account)", in: "Sources/Core/Accounts/Operations/TakeBack.swift")),
        Mutant(
            "model.expiry-ignores-progress",
            "An expiry bills all reserved tokens, although its reservation has asked for its progress (statement 16).",
            .expression(
                "reserved.billedAtExpiry", becomes: "ActualCosts.each(reserved.parts.map(\\.cost))",
                within: "actual: reserved.billedAtExpiry",
                in: returnStep)),
    ]

    private static let withdrawals: [Mutant] = [
        Mutant(
            "quotas.failed-call-stays",
            "A node does not withdraw a call that has counted after its 503.",
            .expression(
                "holder.hasGivenUp(operation: number)", becomes: "false",
                in: "Sources/Cluster/NodeRuntime/NodeRuntime.swift")),
        Mutant(
            "model.any-attempt-withdraws",
            "A withdrawal takes a call back although another node has admitted its repeat (statement 6).",
            .expression("$0.standing.count == 1", becomes: "true", in: withdrawalStep)),
        Mutant(
            "model.withdrawal-keeps-the-id",
            "The repeat of a withdrawn call is replayed, and so passes for free (statement 6).",
            .remove("for (_, id) in keys { calls.forget(id, at: clock) }", in: withdrawalStep)),
    ]

    private static let releases: [Mutant] = [
        Mutant(
            "model.release-forgets-other-ids",
            "A release also forgets the calls whose ids were not released.",
            .statements("ids.removeAll(withHigh: highs[i])", become: "ids = RememberedCalls()", in: callMemory)),
        Mutant(
            "model.automatic-repeat-counts",
            "The repeat of a call with an automatic id counts again on the short way.",
            .expression("!ids.hasAny(withHigh: id.high, at: clock)", becomes: "true", in: callMemory)),
        Mutant(
            "quotas.release-overtakes-a-copy",
            "A node releases an id while a proxy's copy of its call can still reach the log.",
            .expression(
                "room / Self.partOfRoom", becomes: "0", in: "Sources/Cluster/NodeRuntime/Accounts/HeldReleases.swift")),
        Mutant(
            "quotas.meter-lends",
            "A busy key borrows tokens under a meter.",
            .remove(
                "guard !policy.isMeter else { return false }", in: "Sources/Core/Accounts/AccountTable+Reading.swift")),
    ]

    private static let contracts: [Mutant] = [
        Mutant(
            "model.changes-act-by-half",
            "Of changes that go together, only the first is checked.",
            .expression(
                "all.enumerated()", becomes: "Array(all.prefix(1)).enumerated()",
                in: "Sources/Core/Accounts/Operations/ChangeSteps.swift")),
        Mutant(
            "model.year-ignores-its-month",
            "A key's year begins in its rule's month, and not in its own.",
            .expression("ownMonth ?? month", becomes: "month", in: "Sources/Core/LimiterCore/Accounts/KeyTerms.swift")),
    ]

    private static let laterNotices: [Mutant] = [
        Mutant(
            "model.refusal-gives-no-notice",
            "A key that a quota refuses gets no notice while a few tokens are left (statement 13).",
            .expression("last > told", becomes: "false", in: notifier)),
        Mutant(
            "model.upgrade-arms-nothing",
            "A window that has had its notices gets none under a larger quota (statement 13).",
            .expression("limit > account[counter: window.terms.id].toldLimit", becomes: "false", in: notifier)),
    ]

    private static let lines: [Mutant] = [
        Mutant(
            "model.credits-have-no-line",
            "A change of the balance alone has no line in the journal.",
            .expression("credits == 0 ? nil : now.time", becomes: "Int64?.none", in: journal)),
        Mutant(
            "model.erasure-has-no-line",
            "The journal does not say that a key begins at 0 again.",
            .remove("add(line, of: nil)", within: "(line.key, line.by) = (key, author) add(line, of: nil)", in: journal)
        ),
        Mutant(
            "quotas.loan-has-no-line",
            "The journal lacks the tokens that a holder borrows.",
            .remove("add(loan, of: new.id)", in: journal)),
        Mutant(
            "quotas.line-loses-its-id",
            "A call's line has neither its id nor its labels.",
            .expression("cause.note", becomes: "CallNote?.none", in: journal)),
        Mutant(
            "quotas.acknowledgement-frees-a-line-too-many",
            "An acknowledgement also frees the next line, which the reader may not have.",
            .statements(
                "places[name] = max(last, place(of: name))", become: "places[name] = max(last + 1, place(of: name))",
                in: "Sources/Core/Accounts/Journal/JournalReaders.swift")),
    ]
}
