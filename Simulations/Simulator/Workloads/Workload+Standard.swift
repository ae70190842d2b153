extension Workload {
    /// One rule for each kind of bucket that the design treats differently. Together the requests ask for more than the
    /// limits allow.
    package static let standard = Workload(
        name: "standard",
        rules: [
            RuleTerms("fast", 50, burst: 50),
            RuleTerms("hot", 100, burst: 40),
            RuleTerms("tiny", 200, burst: 2),
            RuleTerms("slow", 10, burst: 50),
            RuleTerms("one", 1, burst: 1),
            RuleTerms("whole", 20, burst: 20),
            RuleTerms("daily", 1_000, per: 86_400_000_000_000, burst: 1_000),
            RuleTerms("exact", 20, burst: 20, isExact: true),
            RuleTerms("delayed", 30, burst: 10, delay: 300_000_000),
            RuleTerms("hoard", 50, burst: 500),
            RuleTerms("cold", 5, burst: 5),
            RuleTerms("open", 20, burst: 20).with(onIsolation: "allow"),
        ],
        loads: [
            Load("fast", perSecond: 20, isOverDemand: true),
            Load("hot", perSecond: 40, isOverDemand: true),
            Load("tiny", perSecond: 20),
            Load("slow", perSecond: 4),
            Load("one", perSecond: 1.5),
            Load("whole", perSecond: 2, cost: 20...20),
            Load("daily", perSecond: 5),
            Load("exact", perSecond: 8),
            Load("delayed", perSecond: 12),
            Load("hoard", perSecond: 0, pattern: .bursts(every: 4_000_000_000, of: 100)),
            Load("cold", keys: 200, perSecond: 8),
            Load("open", perSecond: 3),
        ])

    /// One key that all nodes want at once, far beyond its limit. A tenth of the requests are critical, and part of the
    /// burst is reserved for them.
    package static let hotKey = Workload(
        name: "hot",
        rules: [RuleTerms("hot", 200, burst: 200).with(reserveForCritical: 20), RuleTerms("warm", 100, burst: 50)],
        loads: [
            Load("hot", perSecond: 90, isOverDemand: true).with(criticalPercent: 10),
            Load("warm", perSecond: 30, cost: 1...3),
        ])

    /// More keys than fit into the tables. Forgetting a bucket must not refill it.
    package static let coldKeys = Workload(
        name: "cold",
        rules: [RuleTerms("cold", 2, per: 60_000_000_000, burst: 4), RuleTerms("fast", 50, burst: 50)],
        loads: [
            Load("cold", keys: 1_500, perSecond: 80), Load("fast", perSecond: 25, isOverDemand: true),
        ])

    /// Idle periods and bursts. Small buckets show whether holders keep allowances for too long.
    package static let hoarders = Workload(
        name: "hoarders",
        rules: [
            RuleTerms("spiky", 500, burst: 60), RuleTerms("spike", 2_000, burst: 100),
            RuleTerms("long", 50, burst: 500),
        ],
        loads: [
            Load("spiky", perSecond: 0, pattern: .bursts(every: 400_000_000, of: 30)),
            Load("spike", perSecond: 0, pattern: .bursts(every: 300_000_000, of: 40)),
            Load("spike", perSecond: 20), Load("long", perSecond: 0, pattern: .bursts(every: 3_000_000_000, of: 100)),
        ])

    /// Long quotas that are used up early in the run.
    package static let slowQuotas = Workload(
        name: "slow",
        rules: [
            RuleTerms("daily", 100, per: 86_400_000_000_000, burst: 100),
            RuleTerms("hourly", 60, per: 3_600_000_000_000, burst: 30),
            RuleTerms("yearly", 5, per: 31_536_000_000_000_000, burst: 5),
            RuleTerms("minute", 60, per: 60_000_000_000, burst: 30),
        ],
        loads: [
            Load("daily", keys: 3, perSecond: 20), Load("hourly", keys: 3, perSecond: 10), Load("yearly", perSecond: 2),
            Load("minute", perSecond: 6),
        ])

    /// Very little load, for runs that test the log.
    package static let quiet = Workload(
        name: "quiet",
        rules: [RuleTerms("fast", 20, burst: 20), RuleTerms("daily", 100, per: 86_400_000_000_000, burst: 100)],
        loads: [Load("fast", perSecond: 12, isOverDemand: true), Load("daily", keys: 3, perSecond: 6)])

    /// Many keys that are in use for seconds each. Tables that are too small forget some of them while they are in use.
    package static let crowd = Workload(
        name: "crowd",
        rules: [RuleTerms("crowd", 1, burst: 5), RuleTerms("fast", 50, burst: 50)],
        loads: [
            Load("crowd", keys: 1_500, perSecond: 100, cost: 1...5), Load("fast", perSecond: 25, isOverDemand: true),
        ])

    /// Buckets that hold seconds' worth of tokens and are drained and then left alone, and others that are never
    /// drained, so that nodes always hold allowances for them.
    package static let tides = Workload(
        name: "tides",
        rules: [
            RuleTerms("tide", 20, burst: 200), RuleTerms("stream", 400, burst: 200),
            RuleTerms("exact", 40, burst: 200, isExact: true),
        ],
        loads: [
            Load("tide", keys: 6, perSecond: 0, pattern: .bursts(every: 2_500_000_000, of: 150)),
            Load("stream", keys: 3, perSecond: 90),
            Load("exact", keys: 6, perSecond: 0, pattern: .bursts(every: 2_000_000_000, of: 200)),
        ])

    /// A rule whose tokens are all wanted at once, for runs in which it changes.
    package static let swings = Workload(
        name: "swings",
        rules: [RuleTerms("swing", 5, burst: 20), RuleTerms("stream", 400, burst: 200)],
        loads: [Load("swing", keys: 2, perSecond: 100), Load("stream", keys: 3, perSecond: 60)])

    /// Limits close to the largest numbers that we can represent, plus an ordinary limit.
    package static let extreme = Workload(
        name: "extreme",
        rules: [
            RuleTerms("fast", 5, burst: 20),
            // One token in 36 years, and one a year.
            RuleTerms("lifetime", 1, per: 1 << 60, burst: 1),
            RuleTerms("yearly", 1, per: 31_536_000_000_000_000, burst: 30),
            // A billion tokens a second, and a bucket that takes 30 years to fill.
            RuleTerms("flood", 1_000_000_000, burst: 950_000_000_000_000_000),
            // The highest rate at which single tokens are counted, and almost no burst.
            RuleTerms("sharp", 10_000_000, burst: 1),
            RuleTerms("ages", 1, burst: 1_000_000_000),
        ],
        loads: [
            Load("fast", perSecond: 4, isOverDemand: true), Load("lifetime", perSecond: 0.5),
            Load("yearly", perSecond: 1),
            Load("flood", perSecond: 1, cost: 1...900_000_000_000_000_000), Load("sharp", perSecond: 1),
            Load("ages", keys: 3, perSecond: 1, cost: 1...1_000_000_000),
        ])

    package static let all = [standard, hotKey, coldKeys, slowQuotas, hoarders, quiet, crowd, tides, swings, extreme]

    package static func named(_ name: String) -> Workload? { all.first { $0.name == name } }
}
