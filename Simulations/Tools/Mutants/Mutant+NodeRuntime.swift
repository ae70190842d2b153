extension Mutant {
    private static let runtime = "Sources/Cluster/NodeRuntime/NodeRuntime.swift"
    private static let formation = "Sources/Cluster/NodeRuntime/Members/Formation.swift"

    static let node: [Mutant] = [
        Mutant(
            "node.vouches-too-early",
            "Messages that promise something leave before the write that they promise (paper, figure 2).",
            .expression(
                "write.number", becomes: "0", within: "held.append((write.number, write.messagesAfterSync))",
                in: "Sources/Cluster/NodeRuntime/NodeRuntime+Finishing.swift")),
        Mutant(
            "node.completes-uncommitted",
            "A rule change is reported as applied when it was only appended: a failover may lose it (design, section 7).",
            .insert(
                """
                if raft.role == .leader {
                    complete(number, .applied(raft.lastIndex))
                    return number
                }
                """, before: "changes.append((number, ticks + NodeRuntime.changeTimeout))", in: runtime)),
        Mutant(
            "node.trusts-failed-sync",
            "A node that starts after a failed sync relies on records that only the system's cache has.",
            .remove(
                "repairs.append(.rewrite(start, stop.unproven))",
                in: "Sources/Platform/WriteAheadLog/Recovery/LogRecovery.swift"),
            regression: "power-fails-after-a-failed-sync.json"),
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
