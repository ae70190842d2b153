import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import NIOCore

extension Bench {
    /// `millrace bench regions`: a cluster whose nodes are far apart.
    struct Regions: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "How long a request takes if the nodes are far apart.",
            discussion: """
                Three nodes reach each other through relays that delay all bytes. One caller beside a node asks for one \
                key after the other. Beside each time is its ratio to the round trip between two nodes.
                """)

        @Option(help: "The round trip between two nodes, in milliseconds; from 2 to 100.")
        var roundTrip: Int = 40

        @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
        var program: String?

        func validate() throws {
            guard (2...100).contains(roundTrip) else { throw ValidationError("--round-trip must be from 2 to 100") }
        }

        func run() async throws {
            try await withExitCodes {
                try await BenchProcesses.with { processes in
                    let millrace: URL =
                        program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace")
                    let nodes = try NodeProcesses(millrace, in: processes) { port in
                        let relay: Int = try processes.freePort()
                        try SlowLink.open(at: relay, to: port, delay: .microseconds(Int64(500 * roundTrip)))
                        return relay
                    }
                    let leader: Int = try await nodes.settled().leader!
                    // A new cluster's buckets start as after a takeover.
                    try await Bench.wait(for: "the first covers", seconds: 2)
                    for (role, node) in [("the leader", leader), ("a follower", leader % 3 + 1)] {
                        say("  at \(role)")
                        try measure(at: nodes.respPort(of: node))
                    }
                }
            }
        }

        private func measure(at port: Int) throws {
            let probe = try LatencyProbe(port: port)
            func row(_ title: String, count: Int, skipping: Int = 0, _ words: (Int) -> [String]) throws {
                let lines: Int = words(0)[0] == "INCREX" ? 3 : 6
                let times: [Double] = try (0..<skipping + count)
                    .map { try probe.median(of: [respCommand(words($0))], lines: lines) / 1e3 }.suffix(count).sorted()
                let columns: [String] = [10, 50, 90].map { percent in
                    let time: Double = times[count * percent / 100]
                    return String(format: "p%d %7.2f ms %4.1fx", percent, time, time / Double(roundTrip))
                }
                say(
                    "    " + title.padding(toLength: 34, withPad: " ", startingAt: 0)
                        + columns.joined(separator: "    "))
            }
            try row("a hot key", count: 10_000, skipping: 2_000) { _ in
                ["CL.THROTTLE", "hot", "999999", "1000000", "1"]
            }
            try row("quiet keys, 100 a minute", count: 100) { ["CL.THROTTLE", "q\(port):\($0)", "99", "100", "60"] }
            try row("quiet keys, 5 in 15 minutes", count: 60) { ["CL.THROTTLE", "s\(port):\($0)", "4", "5", "900"] }
            try row("quiet keys, INCREX", count: 60) {
                ["INCREX", "w\(port):\($0)", "UBOUND", "5", "EX", "900", "ENX"]
            }
        }
    }
}
