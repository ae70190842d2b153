extension Mutant {
    private static let doors: String = "Sources/Cluster/NodeRuntime/Callers/Doors.swift"

    static let overload: [Mutant] = [
        Mutant(
            "overload.door-stays-open",
            "A node takes all calls of a flood, so they time out, and count all the same (design, \"Overload\").",
            .expression("weight <= min(log.room, owners.room)", becomes: "true", in: doors)),
        Mutant(
            "overload.one-line",
            "All rules wait in one line, so a flood harms the others (design, \"Overload\").",
            .expression("run[0].bucket.ruleHash", becomes: "UInt64(0)", in: doors)),
        Mutant(
            "overload.looks-like-outage",
            "A call that has waited too long in a flood passes by `onIsolation` (design, \"Overload\").",
            .expression(
                ".refuse(arrival, rule: rule)", becomes: "Step.giveUp(arrival)",
                within: ".isRefused: .refuse(arrival, rule: rule)", in: doors)),
    ]
}
