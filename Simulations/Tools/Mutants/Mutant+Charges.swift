extension Mutant {
    private static let charge = "Sources/Core/LimiterCore/Requests/AllowanceStore+Calls.swift"
    private static let requests = "Sources/Cluster/Holders/Callers/Callers.swift"
    private static let records = "Sources/Cluster/Owners/Tenure/Tenure+Records.swift"
    private static let grants = "Sources/Cluster/Owners/Tenure/Tenure+Granting.swift"
    private static let returns = "Sources/Cluster/Owners/Tenure/Tenure+Returns.swift"

    /// Bugs in charges, and in tokens that are given back. The rules are in docs/internals/proof.md, "Tokens that come
    /// back".
    static let charges: [Mutant] = [
        Mutant(
            "charges.stop-at-empty",
            "A charge empties its bucket, but leaves no debt.",
            .insert(
                """
                if group.purpose == .charge { bucket.tat = min(bucket.tat, max(start, axis + bucket.terms.tolerance)) }
                """, before: "bucket.note(group, from: start, axis: axis)", in: grants)),
        Mutant(
            "charges.skip-the-log",
            "An owner confirms a charge that the log does not cover, so the debt ends with the owner.",
            .expression(
                "coveredEnd(of: bucket, for: group, log: log, axis: axis)",
                becomes: """
                    group.purpose == .charge
                        ? allowed : coveredEnd(of: bucket, for: group, log: log, axis: axis)
                    """, in: grants)),
        Mutant(
            "charges.takeover-forgives",
            "A new owner starts a bucket with a debt of one second at most.",
            .insert(
                "if known?.isEstimate == true { bucket.tat = min(bucket.tat, bucket.terms.emptyTat(at: axis) + 1_000_000_000) }",
                before: "passSlack(of: &bucket, log: log, axis: axis)", in: records)),
        Mutant(
            "charges.confirmed-when-isolated",
            "A node that cannot reach the owner says that the bucket was charged.",
            .expression(
                ".unavailable(cause, limit: waiting.request.bucket.burst)",
                becomes: "Decision.admitted(limit: bucket.burst)",
                within: "return decide(waiting, .unavailable(cause, limit: waiting.request.bucket.burst))", in: requests
            )),
        Mutant(
            "charges.allowance-pays-nothing",
            "An allowance pays for a charge with a single token.",
            .expression("[permit]", becomes: "[JointCall.Permit(bucket: bucket, key: key, cost: 1)]", in: charge)),
        Mutant(
            "charges.gives-back-everything",
            "A caller gives back a few tokens, and the owner frees all that it has admitted.",
            .expression(
                "max(end - time, bucket.record.spentStart, axis)", becomes: "max(bucket.record.spentStart, axis)",
                in: returns)),
        Mutant(
            "charges.reports-held-as-spent",
            "A node says that it has spent all of an allowance, so tokens that it still has can be given back.",
            .expression(
                "min(gone[i].end, start)", becomes: "gone[i].end",
                in: "Sources/Core/LimiterCore/Table/AllowanceTable+Returns.swift")),
    ]
}
