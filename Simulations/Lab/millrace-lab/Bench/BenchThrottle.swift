import NIOCore
import NIOPosix

/// `millrace bench resp`: `CL.THROTTLE` at one of three nodes, and the same algorithm as a script in one Redis.
struct BenchThrottle {
    let load: Bench.Load

    /// A bucket that is never empty, and never needs the log.
    private static let large = ["999999", "1000000", "1"]
    /// The targets are for one command at a time, and for 16.
    private static let shapes: [(name: String, keys: Int, limit: [String], targets: [String])] = [
        ("one hot key", 1, large, ["1x", "4x"]),
        ("100,000 keys", 100_000, large, ["1x", "4x"]),
        ("15 30 60, 100,000 users", 100_000, ["15", "30", "60"], ["1x", "1.5x"]),
    ]

    func run() async throws {
        let redis = BenchRedis(port: 16_379)
        defer { redis?.stop() }
        if redis == nil { say("redis-server is not installed (apt install redis-server): no reference") }
        let cluster = try await BenchCluster.start()
        let clients = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        try await redis?.loadScript(clients)
        let driver = RedisLoad.program == nil ? "our own client" : "redis-benchmark"
        say(
            "  \(driver), \(load.connections) connections to one node of three, \(load.rounds) rounds of \(load.seconds) s\n"
        )
        for (name, keys, limit, targets) in BenchThrottle.shapes {
            for (pipeline, target) in zip([1, 16], targets) {
                let throttle = RedisLoad(command: (["CL.THROTTLE"], limit), keys: keys, pipeline: pipeline)
                var script = throttle
                script.command = (["EVALSHA", BenchRedis.hash, "1"], limit + ["1"])
                var (ours, theirs): ([Double], [Double]) = ([], [])
                for round in 0..<load.rounds {
                    Bench.tell("\(name), \(pipeline) deep", round: round, of: load.rounds)
                    ours.append(try await throttle.run(port: cluster.respPorts[0], load, clients))
                    if let redis { theirs.append(try await script.run(port: redis.port, load, clients)) }
                }
                Bench.row(
                    "\(name), \(pipeline) deep", Bench.perSecond(median(ours)),
                    redis == nil ? "-" : "script in Redis \(Bench.perSecond(median(theirs)))",
                    ratio: median(zip(ours, theirs).map { $0 / $1 }), target: target)
            }
        }
        await cluster.stop()
        try? await clients.shutdownGracefully()
    }
}
