import MillraceClusterState

/// One fault in a healed cluster, by which an audit measures what a fault costs.
struct SingleFault {
    let fault: Fault

    /// Draws a fault of up to three seconds. If it takes all nodes down, it lasts up to `longestOutage` nanoseconds.
    init(_ cluster: SimulatedCluster, longestOutage: Int64, _ stream: Draws.Stream) {
        var kinds: [Fault.Kind] = [
            .stop, .stopEverybody, .crash, .crash, .crashEverybody, .crashEverybody, .pause, .isolate,
        ]
        if !cluster.clients.isEmpty { kinds += [.clientCrash, .clientPause] }
        let kind = kinds[cluster.draws.below(kinds.count, stream)]
        let node = cluster.living[cluster.draws.below(cluster.living.count, stream)]
        let isOutage = kind == .stopEverybody || kind == .crashEverybody
        let duration = cluster.draws.within(100_000_000...(isOutage ? longestOutage : 3_000_000_000), stream)
        let amount = cluster.draws.within(0...(kind == .stop || kind == .stopEverybody ? 1 : 3), stream)
        fault = Fault(at: 0, kind: kind, target: .node(node), duration: duration, amount: amount)
    }

    /// Whether processes stop cleanly.
    var isClean: Bool { fault.kind == .stop || fault.kind == .stopEverybody }

    /// Whether all machines reboot, so that only wall clocks can measure the outage.
    var reboots: Bool {
        fault.kind == .stopEverybody && fault.amount == 1 || fault.kind == .crashEverybody && fault.amount != 3
    }

    /// Injects it, and runs until it is over and all ranges are served. Returns false if that takes too long.
    func strike(_ cluster: SimulatedCluster) -> Bool {
        let (living, starts) = (cluster.living, cluster.nodes.map(\.starts))
        cluster.inject(fault)
        let stopping = living.filter { fault.kind == .stopEverybody || isClean && .node($0) == fault.target }
        if stopping.isEmpty, fault.kind != .crashEverybody { cluster.run(for: fault.duration) }
        return cluster.run(atMost: fault.duration + 10_000_000_000 + cluster.parameters.margin) { cluster in
            // A disk that was damaged earlier shows it only now.
            let expected = living.filter { !cluster.nodes[$0].refusesToStart }
            return cluster.living == expected && cluster.isServedOnce
                && expected.allSatisfy { !stopping.contains($0) || cluster.nodes[$0].starts > starts[$0] }
        }
    }
}
