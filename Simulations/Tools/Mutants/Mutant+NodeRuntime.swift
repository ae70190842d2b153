extension Mutant {
    private static let changes = "Sources/Cluster/NodeRuntime/PendingChanges.swift"
    private static let formation = "Sources/Cluster/NodeRuntime/Members/Formation.swift"

    static let node: [Mutant] = [
        Mutant(
            "node.vouches-too-early",
            "Messages that promise something leave before the write that they promise (paper, figure 2).",
            .expression(
                "write.number", becomes: "0", within: "held.append((write.number, write.messagesAfterSync))",
                in: "Sources/Cluster/NodeRuntime/Replica/LogWrites.swift")),
        Mutant(
            "node.completes-uncommitted",
            "A rule change is reported as applied when it was only appended: a failover may lose it (design, section 7).",
            .insert(
                """
                if replica.raft.role == .leader {
                    return completeAtOnce(.applied(replica.raft.lastIndex), into: &outputs)
                }
                """, before: "let number: UInt64 = begin(at: replica.ticks)", in: changes)),
        Mutant(
            "node.trusts-failed-sync",
            "A node that starts after a failed sync relies on records that only the system's cache has.",
            .remove(
                "repairs.append(.rewrite(start, stop.unproven))",
                in: "Sources/Platform/WriteAheadLog/Recovery/LogRecovery.swift"),
            regression: "power-fails-after-a-failed-sync.yaml"),
        Mutant(
            "node.majority-forms",
            "A new cluster forms when a majority of the listed disks is empty, beside those that are full (decision 16).",
            .expression(
                "others.allSatisfy({ isReady($0, at: tick) })",
                becomes: "2 * others.count(where: { isReady($0, at: tick) }) >= others.count", in: formation),
            .expression(
                "(own, address)",
                becomes: """
                    (node == own.id ? own : Member(id: node), Address(host: node.description, port: address.port))
                    """, in: formation)),
    ]
}
