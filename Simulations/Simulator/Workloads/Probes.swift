import MillraceLimiterCore

/// The keys by which the ``Audit`` measures the second promise, and their traffic.
struct Probes {
    /// The prefix of their rules and keys.
    static let prefix = "probe-"

    private static let second: Int64 = 1_000_000_000
    private static let day = 86_400 * second

    /// Limits from a second to a month. A token takes less than the slack in some, and more in others.
    private static let owned: [Workload.RuleTerms] = [
        .init("probe-second", 100, burst: 100),
        .init("probe-minute", 600, per: 60 * second, burst: 600),
        .init("probe-hour", 3_600, per: 3_600 * second, burst: 3_600),
        .init("probe-exact", 3_600, per: 3_600 * second, burst: 3_600, isExact: true),
        .init("probe-day", 500_000, per: day, burst: 500_000),
        .init("probe-once", 1, per: day, burst: 1),
        .init("probe-month", 10_000, per: 30 * day, burst: 10_000),
    ]

    /// The log counts these from the start. The last one shows all time that the clock of rates loses.
    private static let logged: [Workload.RuleTerms] = [
        .init("probe-log-second", 100, burst: 100),
        .init("probe-log-hour", 3_600, per: 3_600 * second, burst: 3_600),
        .init("probe-log-once", 1, per: day, burst: 1),
    ]

    /// A reservation moves these during the run's faults.
    static let moving: [Workload.RuleTerms] = [
        .init("probe-moved-hour", 3_600, per: 3_600 * second, burst: 3_600),
        .init("probe-moved-month", 10_000, per: 30 * day, burst: 10_000),
    ]

    /// The rules of a run. A log that crawls has no room for an entry for each quiet request.
    static func rules(under conditions: Schedule.Conditions) throws -> [Rule] {
        try owned.map { try $0.rule() }
            + (conditions.crawls ? [] : moving.map { try $0.rule() } + logged.map { try $0.rule().counted(by: .log) })
    }

    /// The limits that callers bring for one key. No token comes back during a run, and none has slack.
    static let callersLimits: [Limit] = [daily(1, burst: 1_000), daily(4, burst: 3_000), daily(9, burst: 2_000)]

    /// Limits whose callers take turns on a busy key. The first lends, and what it has used is far above the others.
    static let unequalLimits: [Limit] = [daily(100, burst: 3_000), daily(3, burst: 3), daily(2, burst: 2)]

    private static func daily(_ tokens: Int64, burst: Int64) -> Limit {
        guard let limit = try? Limit(tokens: tokens, per: day, burst: burst) else { preconditionFailure("not a limit") }
        return limit
    }

    /// A key under a rule.
    struct Key: Hashable {
        var rule: String
        var name: String
    }

    let cluster: SimulatedCluster

    /// One key of this name for each rule.
    func keys(_ name: String) -> [Key] {
        cluster.options.rules.map(\.name).filter { $0.hasPrefix(Probes.prefix) }.map {
            Key(rule: $0, name: "\($0)-\(name)")
        }
    }

    /// Moves the rules of ``moving`` after `delay` nanoseconds.
    func move(after delay: Int64) {
        for rule in Probes.moving.map(\.name) {
            let node = Int(within(0...Int64(cluster.nodes.count - 1)))
            cluster.after(delay) { $0.gather(node: node, [(rule, "\(rule)-mover", 1)], .reserve(actual: 1, after: 0)) }
        }
    }

    private func within(_ range: ClosedRange<Int64>) -> Int64 { cluster.draws.within(range, .probes) }

    /// Asks for each key `count` times, at random nodes and embedded clients, in the next `duration` nanoseconds.
    func use(_ keys: [Key], times count: Int64, during duration: Int64) {
        // Few callers share a key, so that each gets allowances.
        let (nodes, clients) = (cluster.nodes.count, min(2, cluster.clients.count))
        for key in keys {
            for _ in 0..<count {
                let caller = Int(within(0...Int64(nodes + clients - 1)))
                cluster.after(within(0...duration)) { cluster in
                    guard caller >= nodes else {
                        _ = cluster.request(caller, rule: key.rule, key: key.name)
                        return
                    }
                    cluster.clientRequest(caller - nodes, rule: key.rule, key: key.name)
                }
            }
        }
    }

    /// Asks for a key `count` times in the next `duration` nanoseconds, with any of ``callersLimits``.
    func useWithChangingLimits(_ key: String, times count: Int, during duration: Int64) {
        for _ in 0..<count {
            let node = Int(within(0...Int64(cluster.nodes.count - 1)))
            let limit = Probes.callersLimits[Int(within(0...Int64(Probes.callersLimits.count - 1)))]
            ask(for: key, under: limit, at: node, after: within(0...duration))
        }
    }

    /// Keeps a key busy at one node for `duration` nanoseconds. Two of its requests bring the smaller ones of
    /// ``unequalLimits``. The node spends its allowance after the first of them, and returns it after the second.
    func useWithUnequalLimits(_ key: String, during duration: Int64) {
        let node = Int(within(0...Int64(cluster.nodes.count - 1)))
        for i in 0..<100 {
            let limit = Probes.unequalLimits[i == 60 ? 1 : i == 99 ? 2 : 0]
            ask(for: key, under: limit, at: node, after: duration / 100 * Int64(i))
        }
    }

    private func ask(for key: String, under limit: Limit, at node: Int, after delay: Int64) {
        cluster.after(delay) { cluster in
            guard let known = cluster.known(node, limit: limit, key: key) else { return }
            // When a rate is in force again, so is its virtual time.
            cluster.books.tokensComeBack(to: known.bucket.id)
            cluster.request(node, known, cost: 1)
        }
    }
}
