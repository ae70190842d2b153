extension Mutant {
    private static let activity = "Sources/Cluster/Owners/Tenure/Tenure+Activity.swift"
    private static let bounds = "Sources/Cluster/Owners/Tenure/Tenure+Bounds.swift"
    private static let earlierLoans = "Sources/Cluster/Owners/Tenure/Tenure+EarlierLoans.swift"
    private static let granting = "Sources/Cluster/Owners/Tenure/Tenure+Granting.swift"
    private static let notes = "Sources/Cluster/Owners/Tenure/Tenure+Notes.swift"
    private static let runtime = "Sources/Cluster/NodeRuntime/NodeRuntime.swift"
    private static let ownerLog = "Sources/Cluster/Owners/Owner/Owner+Log.swift"
    private static let parameters = "Sources/Cluster/ClusterState/ClusterParameters.swift"
    private static let range = "Sources/Cluster/ClusterState/RangeState.swift"
    private static let rates = "Sources/Cluster/Owners/Tenure/Tenure+Rates.swift"
    private static let records = "Sources/Cluster/Owners/Tenure/Tenure+Records.swift"
    private static let savedAxes = "Sources/Cluster/NodeRuntime/Outages/SavedAxes.swift"
    private static let ownerLoans = "Sources/Cluster/Holders/Rates/OwnerLoans.swift"

    /// Bugs in the rules that keep the second promise, and in those that keep the first one beside it. The rules are in
    /// docs/internals/proof.md.
    static let keys: [Mutant] = fallingBounds + changingRates + measuredOutages + losses

    // MARK: - Bounds that fall

    private static let fallingBounds: [Mutant] = [
        Mutant(
            "keys.bounds-in-any-order",
            "The log takes the bounds of a cover although earlier ones are missing.",
            .expression("cover.firstBound == appliedBounds", becomes: "cover.firstBound >= appliedBounds", in: range)),
        Mutant(
            "keys.bounds-twice",
            "The log takes the bounds of a repeated cover again, which undoes later ones.",
            .insert(
                "if cover.firstBound < appliedBounds { for bound in cover.bounds { bounds.set(bound, axis: stamp - margin) } }",
                before: "horizon = max(horizon, cover.horizon)", in: range)),
        Mutant(
            "keys.uses-falling-bound",
            "An owner hands out what a bound covers although it has proposed to lower it.",
            .expression("bucket.record.loweredAt <= log.appliedBounds", becomes: "true", in: granting)),
        Mutant(
            "keys.lowers-too-far",
            "A lowered bound is a second below the key's `tat`.",
            .expression(
                "record.tat", becomes: "record.tat - 1_000_000_000", within: "append(record.tat, of: id, &record)",
                in: bounds)),
        Mutant(
            "keys.note-takes-too-much-off",
            "A record that is made from a note has a lower `tat` than the record that the note replaced.",
            .expression("bound.time - lookAhead", becomes: "bound.time - 2 * lookAhead", in: notes)),
    ]

    // MARK: - Rates that change

    private static let changingRates: [Mutant] = [
        Mutant(
            "keys.conversion-keeps-bound",
            "A key gets another rate, but its bound stays in the old rate's virtual time.",
            .remove("lowerBound(of: bucket.id, &bucket.record)", in: rates)),
        Mutant(
            "keys.conversion-refills",
            "A key is full when it gets another rate.",
            .insert("return axis", before: "let (old, usage) =", in: rates)),
        Mutant(
            "keys.conversion-forgives-loans",
            "A key gets a smaller burst, and its allowances no longer count although they can still be spent.",
            .insert(
                "if lentTime(of: bucket.id, axis: axis) > 0 { bucket.tat = bucket.tat - longAllowances.time(of: bucket.id) }",
                before: "let old = bucket.record", in: rates)),
        Mutant(
            "keys.earlier-loans-stay",
            "What is left of an allowance does not come back after the key's rate has changed.",
            .remove("long += unused", in: earlierLoans)),
        Mutant(
            "keys.spent-loans-return",
            "What was spent of an allowance comes back too, after the key's rate has changed.",
            .insert("long += spent", before: "long += unused", in: earlierLoans)),
        Mutant(
            "keys.conversion-forgets-slack",
            "A key that is opened with other terms does not pass the slack of earlier tenures.",
            .insert(
                "if known != nil { return .open(bucket) }", before: "passSlack(of: &bucket, log: log, axis: axis)",
                in: records)),
    ]

    // MARK: - Outages

    private static let measuredOutages: [Mutant] = [
        Mutant(
            "keys.outage-of-any-epoch",
            "A reading of an earlier tenure's axis moves the stamp of a later one.",
            .expression("reading.epoch == coveredEpoch", becomes: "true", in: range)),
        Mutant(
            "keys.setback-ignored",
            "A reading of an earlier axis counts in full, although the owner has said how far it fell back.",
            .expression("axisLag.time", becomes: "0", in: range)),
        Mutant(
            "keys.tenure-outlives-outage",
            "An outage moves the stamp beyond a tenure without a cover, and that tenure goes on.",
            .insert("return [.stamped(measured.range)]", before: "(owner, release) = (nil, nil)", in: range)),
        Mutant(
            "keys.one-wall-clock",
            "After a reboot, one wall clock is enough to move the stamp.",
            .expression("members.all.count / 2", becomes: "0", in: range)),
        Mutant(
            "keys.reboot-is-certain",
            "What a wall clock has measured across a reboot counts as certain.",
            .expression("isSameBoot", becomes: "true", within: "SavedAxes.maximumOutage), isSameBoot)", in: savedAxes)),
        Mutant(
            "keys.outage-earns-nothing",
            "A new process ignores the axes that the last one has stored.",
            .insert("return", before: "guard saved.cluster == cluster", in: runtime)),
    ]

    // MARK: - What a key loses

    private static let losses: [Mutant] = [
        Mutant(
            "keys.wide-slack",
            "The slack is a tenth of the burst, however long that takes to refill.",
            .expression(
                "ClusterParameters.quietTime(emissionInterval: terms.emissionInterval)", becomes: "terms.tolerance",
                in: parameters)),
        Mutant(
            "keys.wide-look-ahead",
            "A bound looks ahead by a tenth of the burst, whatever its key has spent.",
            .expression("max(quiet, busy)", becomes: "terms.tolerance", in: bounds)),
        Mutant(
            "keys.never-lowers",
            "The bound of a key that has gone quiet stays where it is.",
            .remove("lowerBound(of: id, &record)", in: activity)),
        Mutant(
            "keys.never-returns",
            "A holder keeps the rest of a long allowance.",
            .expression(
                "true", becomes: "false", within: "loans.due(at: now) { settleSpent(of: id, returnsRest: true",
                in: ownerLoans)),
        Mutant(
            "keys.release-skips-returns",
            "An owner gives a range back while holders have long allowances of it.",
            .expression("tenures[range].awaitsReturns(at: axis)", becomes: "false", in: ownerLog)),
        Mutant(
            "keys.stops-at-once",
            "A process that stops does not wait until its ranges are given back.",
            .insert("return true", before: "guard standing.isDraining, owner.held == 0", in: runtime)),
    ]
}
