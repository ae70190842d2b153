import Foundation
import MillraceBasics
import TestSupport
import Testing

extension SystemTests {
    /// Nodes with `--udp` on networks that lose packets, or only one kind of them.
    ///
    /// With `MILLRACE_STUDY=datagrams`, the test runs each scenario with and without datagrams, and prints the table of
    /// docs/decisions/0022-datagrams.md.
    @Suite(.timeLimit(.minutes(10)))
    struct DatagramTests {
        /// Each needs the owner and the log for nearly every request.
        private static let streams = (0..<30).map {
            Stream(name: "slow-\($0)", tokens: 60, period: 60_000_000_000, burst: 30, perSecond: 10)
        }

        private static let pairs = [(1, 2), (1, 3), (2, 3)]
        private static let scenarios: [(name: String, begin: @Sendable (TestNetwork) throws -> Void)] = [
            ("calm", { _ in }),
            ("5 % of all packets are lost", { try $0.lose(percent: 5) }),
            ("20 % of all packets are lost", { try $0.lose(percent: 20) }),
            ("only UDP is cut", { try $0.cut(pairs, only: "udp") }),
            ("only TCP is cut", { try $0.cut(pairs, only: "tcp") }),
        ]

        @Test("Nodes with datagrams keep the promise, whichever packets are lost", .long)
        func promise() throws {
            let isStudy = ProcessInfo.processInfo.environment["MILLRACE_STUDY"] == "datagrams"
            for arguments in isStudy ? [[], ["--udp"]] : [["--udp"]] {
                let network = try TestNetwork(nodes: 3)
                try ClusterHarness.run(nodes: 3, in: network, with: arguments) { cluster in
                    for (name, begin) in Self.scenarios {
                        try cluster.waitUntilWhole()
                        try begin(network)
                        let load = LoadGenerator(Self.streams, at: cluster.nodes)
                        pause(seconds: isStudy ? 20 : 2)
                        let record = load.stop()
                        try network.heal()
                        let times = record.outcomes.map { Double($0.answered - $0.sent) / 1e6 }.sorted()
                        #expect(!times.isEmpty && record.violations.isEmpty, "\(name): \(record.violations)")
                        let errors = record.outcomes.count { $0.kind == .error || $0.kind == .lost }
                        if ["calm", "only UDP is cut"].contains(name) { #expect(errors * 4 < times.count, "\(name)") }
                        func part(_ x: Double) -> String {
                            times.isEmpty ? "-" : String(format: "%.1f", times[Int(Double(times.count - 1) * x)])
                        }
                        print(
                            "  \(arguments.first ?? "connections only"), \(name): p50 \(part(0.5)), p99 \(part(0.99)), "
                                + "p99.9 \(part(0.999)) ms, \(errors) errors of \(times.count)")
                    }
                    #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
                    #expect(cluster.fallen.isEmpty)
                }
            }
        }
    }
}
