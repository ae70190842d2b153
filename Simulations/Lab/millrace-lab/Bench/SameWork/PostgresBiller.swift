import Foundation
import MillraceServer

/// PostgreSQL with the tables and the function of billed.sql, driven by `pgbench` with prepared statements.
final class PostgresBiller: Biller {
    let name: String = "PostgreSQL"
    private let peer: PostgresPeer
    /// The place for `pgbench`'s script.
    private let file: URL

    private init(_ peer: PostgresPeer, file: URL) { (self.peer, self.file) = (peer, file) }

    static func start(with tools: SameWorkTools, in owner: BenchProcesses) async throws -> PostgresBiller {
        let peer: PostgresPeer = try await .start(from: PostgresPeer.folder(of: tools.postgres), in: owner)
        let output: String = try peer.sql("-f", tools.script("billed.sql").path)
        guard output.isEmpty else { throw StartFailure(.failed, "PostgreSQL has not loaded billed.sql: \(output)") }
        return PostgresBiller(peer, file: owner.folder.appending(path: "pgbench.sql"))
    }

    func entrant(_ load: CallerLoad) -> Entrant {
        Entrant(name: name, system: self) { [self] seconds in
            try PostgresBiller.script(for: load).write(to: file, atomically: false, encoding: .utf8)
            let logs: URL = try Leftovers.folder()
            defer { try? FileManager.default.removeItem(at: logs) }
            let output: String = try peer.client(
                "pgbench",
                [
                    "-n", "-M", "prepared", "-c", "\(load.callers)", "-T", "\(Int(seconds.rounded(.up)))", "-f",
                    file.path, "--log", "--log-prefix=\(logs.path)/log",
                ]
            )
            guard !output.contains("error"),
                let count = output.firstMatch(of: #/actually processed: (\d+)/#).flatMap({ Int($0.1) }),
                let perSecond = output.firstMatch(of: #/tps = ([\d.]+)/#).flatMap({ Double($0.1) })
            else { throw StartFailure(.failed, "pgbench has failed: \(output.suffix(2_000))") }
            let latency: Latency = try PostgresBiller.latency(loggedIn: logs)
            let figures = ResultTable.Round(
                perSecond: perSecond * Double(load.depth), latency: latency, processorTime: nil)
            return Entrant.Round(calls: count * load.depth, figures: figures)
        }
    }

    func makeEarlyCalls() throws {
        let calls: String =
            "generate_series(1, \(Books.earlyCalls)) n WHERE bill('c-early', md5(n::text)::uuid, 1) >= 0"
        let output: String = try peer.sql("-c", "SELECT count(*) FROM \(calls)")
        guard output == "\(Books.earlyCalls)" else {
            throw StartFailure(.failed, "PostgreSQL has not admitted a call: \(output)")
        }
    }

    func books() throws -> Books {
        let output: String = try peer.sql("-c", "SELECT (SELECT sum(used) FROM customers), sum(cost) FROM journal")
        let sums: [Int] = output.split(separator: "|").compactMap { Int($0) }
        guard sums.count == 2 else { throw StartFailure(.failed, "cannot read PostgreSQL's books: \(output)") }
        return Books(usage: sums[0], journal: sums[1])
    }

    func stop() { peer.stop() }

    /// `pgbench` logs a line for each statement. The third word is its time in microseconds.
    private static func latency(loggedIn folder: URL) throws -> Latency {
        var times: [Duration] = []
        for name in try FileManager.default.contentsOfDirectory(atPath: folder.path) {
            let text: String = try String(contentsOf: folder.appending(path: name), encoding: .utf8)
            for line in text.split(separator: "\n") {
                let words: [Substring] = line.split(separator: " ")
                if words.count > 2, let time = Int(words[2]) { times.append(Duration.microseconds(time)) }
            }
        }
        return Latency(of: times)
    }

    /// A batch is one statement. Each caller has its own share of the customers, since batches would else deadlock.
    private static func script(for load: CallerLoad) -> String {
        guard load.depth > 1 else {
            return "\\set n random(0, \(CallerLoad.customers - 1))\nSELECT bill('c' || :n, gen_random_uuid(), 1);\n"
        }
        let number: String = "floor(random() * \(CallerLoad.customers / load.callers))::int * \(load.callers)"
        let call: String = "bill('c' || (\(number) + :client_id), gen_random_uuid(), 1)"
        return "SELECT \(call) FROM generate_series(1, \(load.depth));\n"
    }
}
