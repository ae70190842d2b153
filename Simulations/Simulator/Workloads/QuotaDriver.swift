import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime

/// Uses keys with quotas in *episodes*: a few requests of a quiet key, a second or two of a busy one, or an operator's
/// change in the middle of a key's traffic.
struct QuotaDriver {
    private static let second = Tariff.second

    let cluster: SimulatedCluster

    private func within(_ range: ClosedRange<Int64>) -> Int64 { cluster.draws.within(range, .quotas) }
    private func chance(_ permille: Int) -> Bool { cluster.draws.chance(permille: permille, .quotas) }
    private func one<Element>(of list: [Element]) -> Element { list[cluster.draws.below(list.count, .quotas)] }

    /// The nodes, and the first embedded clients unless callers bring the window. Clients know only rules.
    func places(for tariff: Tariff) -> [Int] {
        Array(0..<cluster.nodes.count + (tariff.isCallers ? 0 : min(3, cluster.clients.count)))
    }

    /// Begins episodes during the next `duration` nanoseconds. The last ones end a few seconds later.
    func start(for duration: Int64) {
        // Slow buckets stay, and would take the last places of a small budget from the workload.
        let tariffs = Tariff.all.filter { !$0.isBucket || cluster.options.keyMemory == nil }
        func delay() -> Int64 { within(0...max(0, duration - QuotaDriver.second)) }
        for _ in 0..<10 {
            let key = cluster.newKey(one(of: tariffs))
            use(key, times: within(1...QuotaDriver.quietRequests), after: delay(), during: 3 * QuotaDriver.second)
        }
        // The first tariffs have the windows that end during a run.
        for tariff in (0..<3).map({ _ in one(of: Array(tariffs.prefix(5))) }) + [one(of: tariffs), one(of: tariffs)] {
            let (key, begins) = (cluster.newKey(tariff), delay())
            let length = within(QuotaDriver.second / 2...3 * QuotaDriver.second)
            use(key, times: within(60...200), after: begins, during: length)
            if let tokens = tariff.changedTokens { change(tariff, to: tokens, after: begins + within(0...length)) }
        }
        for _ in 0..<3 { support(tariffs, after: delay()) }
    }

    /// A key with no more requests than this gets no allowances.
    static let quietRequests: Int64 = 2

    /// Asks for a key at one to three places. In some episodes costs vary, requests name plans, or tokens are reserved.
    func use(_ key: QuotaLedger, times count: Int64, after delay: Int64, during duration: Int64, isPlain: Bool = false)
    {
        let callers = (0..<within(1...3)).map { _ in one(of: places(for: key.tariff)) }
        let plans = [nil] + key.tariff.plans.filter { $0.tokens != nil }.map(\.name)
        let plansOfCallers = callers.map { _ in one(of: plans) }
        let (largest, reserving) = (!isPlain && chance(300) ? 4 : 1 as Int64, !isPlain && chance(500) ? 100 : 0)
        for _ in 0..<count {
            let caller = cluster.draws.below(callers.count, .quotas)
            var (cost, use) = (within(1...largest), SimulatedCluster.Use.spend)
            if chance(reserving) {
                cost += within(0...6)
                use = .reserve(actual: within(0...cost), after: within(0...3 * QuotaDriver.second / 2))
            }
            let inParts: Bool = cost > 2 && !key.tariff.isCallers && !key.tariff.isBucket
            cluster.after(delay + within(0...duration)) { [cost, use] in
                $0.ask(key, at: callers[caller], cost: cost, plan: plansOfCallers[caller], use, inParts: inParts)
            }
        }
    }

    /// Changes a key while it is busy. Then its callers ask for more than it has.
    private func support(_ tariffs: [Tariff], after delay: Int64) {
        var cases: [(Tariff, KeyRequest.Action)] = [
            (.daily, .reset), (.daily, .reset), (.daily, .grant(within(1...30))), (.ample, .block(Tariff.blockTime)),
            (.planned, .plan("pro")), (.planned, .plan("open")), (.planned, .block(Tariff.blockTime)),
        ]
        if tariffs.contains(where: \.isBucket) { cases += [(.plain, .reset), (.plain, .block(Tariff.blockTime))] }
        let (tariff, action) = one(of: cases)
        let (key, place) = (cluster.newKey(tariff), one(of: places(for: tariff)))
        let before = within(QuotaDriver.second / 5...QuotaDriver.second)
        use(key, times: within(20...80), after: delay, during: before)
        cluster.after(delay + before) { $0.change(key, action, at: place) }
        // Without requests meanwhile, all later admissions are known to come after the change.
        let pause = chance(500) ? 0 : KeyChanges.reach(in: tariff) + QuotaDriver.second / 5
        use(
            key, times: 150, after: delay + before + pause,
            during: pause > 0 ? QuotaDriver.second : 2 * QuotaDriver.second)
    }

    /// Gives a rule other tokens for a moment.
    private func change(_ tariff: Tariff, to tokens: Int64, after delay: Int64) {
        for (wait, tokens) in [(0, tokens), (within(0...QuotaDriver.second), nil)] {
            let node = cluster.draws.below(cluster.nodes.count, .quotas)
            cluster.after(delay + wait) { cluster in
                guard cluster.caller(at: node) != nil, let rule = try? tariff.rule(tokens: tokens) else { return }
                cluster.act(node) { runtime, _ in _ = runtime.change(rules: [.put(rule)]) }
            }
        }
    }
}
