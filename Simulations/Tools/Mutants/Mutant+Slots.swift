extension Mutant {
    private static let slotTable = "Sources/Core/Slots/SlotTable.swift"
    private static let slotBatcher = "Sources/Core/Slots/SlotBatcher.swift"

    static let slots: [Mutant] = [
        Mutant(
            "slots.one-too-many",
            "A key has one caller more than slots (design, section 9).",
            .expression("usage(of: id).held < slots", becomes: "usage(of: id).held <= slots", in: slotTable)),
        Mutant(
            "slots.expires-renewed",
            "A lease ends although the caller has renewed it since (design, section 9).",
            .expression("entries[id]?.grant?.since == since", becomes: "entries[id]?.grant != nil", in: slotTable)),
        Mutant(
            "slots.expires-early",
            "The leader counts only half of each lease (design, section 9).",
            .expression(
                "drift.longest(lease.duration)", becomes: "lease.duration / 2",
                within: "now - lease.seenAt >= drift.longest(lease.duration)", in: slotBatcher)),
        Mutant(
            "slots.counts-from-answer",
            "A caller's lease begins when its node hears of the slot, and not when the node asked for it (proof, \"Slots\").",
            .expression(
                "mark - caller.arrived", becomes: "leases[caller.request.id]!.seenAt - caller.arrived", in: slotBatcher)
        ),
        Mutant(
            "slots.dead-node-frees",
            "When a node dies, the slots of its callers are free (design, section 9).",
            .expression(
                "$0.isPending && $0.claim.origin == origin", becomes: "$0.claim.origin == origin", in: slotTable)),
        Mutant(
            "slots.same-generation",
            "The generation of a slot does not grow with each caller (design, section 9).",
            .expression("index", becomes: "1", within: "generation: index", in: slotTable)),
        Mutant(
            "slots.snapshot-forgets",
            "Slots are free after a snapshot (design, section 9).",
            .statements(
                "slots = try reader.readSlotTable()", become: "_ = try reader.readSlotTable(); slots = SlotTable()",
                in: "Sources/Cluster/ClusterState/Formats/ReplicatedState+Snapshots.swift")),
        Mutant(
            "slots.keeps-unwanted",
            "A node forgets to give back a slot whose caller has gone (design, section 9).",
            .remove("queue.append(.giveBack(caller.request.id))", in: slotBatcher),
            .remove(
                "queue.append(.giveBack(id))",
                within: "queue.append(.giveBack(id)) return } // The entry was committed",
                in: slotBatcher)),
        Mutant(
            "slots.spare-stays",
            "A node still keeps a slot that it has handed out (proof, \"Slots\").",
            .expression(
                "spares.remove(at: newest)", becomes: "spares[newest]", in: "Sources/Core/Slots/SpareSlots.swift")),
        Mutant(
            "slots.spare-has-whole-lease",
            "The time for which a node has kept a slot does not count against its lease (proof, \"Slots\").",
            .expression("max(0, now - spare.askedAt)", becomes: "0", in: slotBatcher)),
        Mutant(
            "slots.tells-of-offer",
            "A caller hears of a slot before its node has accepted it (proof, \"Slots\").",
            .expression("!grant.isOffer", becomes: "true", within: "guard !grant.isOffer, let mark", in: slotBatcher)),
        Mutant(
            "slots.cache-keeps-generation",
            "An embedded client passes a slot on under the same generation (design, section 9).",
            .remove("lease.generation += 1", in: "Sources/Core/Slots/SlotCache.swift")),
    ]
}
