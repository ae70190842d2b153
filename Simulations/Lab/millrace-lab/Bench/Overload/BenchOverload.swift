import ArgumentParser
import MillraceCommandLineSupport
import MillraceServer
import MillraceTerminalOutput

extension Bench {
    /// `millrace bench overload`: what a cluster still admits when it gets far more calls than it can decide.
    struct Overload: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Goodput, latency and bills under up to 500 times the load that three nodes can decide.",
            discussion: """
                Each way floods a plain rate and a meter, at new servers each. The callers ask again at once, and no \
                key is over its limit. Meanwhile a probe calls a quiet rule. The run fails if a meter's usage differs \
                from what its callers were told. Redis 8.8 gets the same pipelines. Its meter is a script, so run this \
                in a checkout, with what .ci/tools installs: PATH=$PWD/.build-tools/bin:$PATH.
                """)

        @Option(parsing: .upToNextOption, help: "The ways of calling, with spaces between them.")
        var ways: [FloodWay] = FloodWay.allCases

        @Option(help: "Seconds for each flood; at most 60.")
        var seconds: Double = 2.5

        @Option(help: ArgumentHelp("The redis-server, if not the one on the PATH.", valueName: "path"))
        var redis: String?

        func validate() throws {
            guard (0.01...60).contains(seconds) else { throw ValidationError("--seconds must be from 0.01 to 60") }
        }

        func run() async throws {
            try await withExitCodes {
                try checkMachine()
                var rows: [[String]] = []
                // A run that fails still shows what it has measured.
                defer { if !rows.isEmpty { say("\n" + ResultTable.markdown(head: FloodSeries.headings, rows: rows)) } }
                for way in ways {
                    for limit in FloodLimit.allCases {
                        try await BenchProcesses.with { owner in
                            guard let servers = try await start(way, limit, in: owner) else { return }
                            var series = FloodSeries(way, limit, at: servers)
                            defer { rows += series.rows }
                            try await series.run(seconds: seconds)
                            if limit == .meter { say("  " + (try series.audit())) }
                        }
                    }
                }
            }
        }

        private func checkMachine() throws {
            if redis != nil { _ = try RedisPeer.folder(of: redis) }
            let needed: Int = 100 + (ways.map { $0.connections * ($0.factors.max() ?? 1) }.max() ?? 0)
            guard OpenFileLimit.raise() >= needed else {
                throw StartFailure(
                    .failed, "this process may open too few files: raise the limit with ulimit -n \(needed)")
            }
        }

        /// Nil if there is no suitable Redis.
        private func start(_ way: FloodWay, _ limit: FloodLimit, in owner: BenchProcesses) async throws
            -> FloodedServers?
        {
            Bench.progress.advance("\(way.title), starting the servers")
            var tools: SameWorkTools = try SameWorkTools.parse([])
            tools.redis = redis
            if way == .redis, limit == .meter, (try? tools.script("billed.lua")) == nil {
                say("  Redis is skipped for \(limit.title): run this in a checkout of Millrace, which has the script")
                return nil
            }
            do {
                return try await FloodedServers.start(way, limit, with: tools, in: owner)
            } catch let failure as StartFailure where way == .redis {
                say("  Redis is skipped for \(limit.title): \(failure)")
                return nil
            }
        }
    }
}
