import Foundation
import MillraceAdminAPI
import MillraceServer

/// Three nodes with the default settings.
final class MillraceBiller: Biller {
    let name: String = "Millrace"
    private let nodes: NodeProcesses
    private let early: RequestForm = MillraceCaller.form(.call, key: "c-early", depth: Books.earlyCalls)
    /// The sum of the journal's lines that were read so far.
    private var journal: Int = 0

    private static let rules: String = """
        rules:
          - {name: billed, rate: 1000/s, quota: 1000000/month, journal: month}
          - {name: prepaid, rate: 1000/s, quota: 0/month, journal: month}
          - {name: metered, rate: 1000/s, quota: 0/month, overage: 1000000, journal: month}
        """

    private init(nodes: NodeProcesses) { self.nodes = nodes }

    static func start(_ program: URL, in owner: BenchProcesses) async throws -> MillraceBiller {
        let file: URL = owner.folder.appending(path: "rules.yaml")
        // The nodes of another cluster may be reading it.
        try rules.write(to: file, atomically: true, encoding: .utf8)
        let nodes = try NodeProcesses(program, in: owner, options: ["--rules", file.path], servesClients: true)
        try await nodes.settled()
        return MillraceBiller(nodes: nodes)
    }

    private var ports: [Int] { (1...3).map(nodes.httpPort) }
    private var servers: [Process] { Array(nodes.processes.values) }

    /// The native load. Single calls go to the leader, as the peers' go to their primary, and batches to all nodes.
    func entrant(work: MillraceCaller.Work, customers: String, _ load: CallerLoad) -> Entrant {
        Entrant(name: name, system: self, tokens: work.tokens) { [self] seconds in
            let targets: [Int] = load.depth > 1 ? ports : [nodes.httpPort(of: nodes.status(of: 1)?.leader ?? 1)]
            let round: Entrant.Round = try load.run(seconds: seconds) {
                try MillraceCaller(
                    port: targets[$0 % targets.count], work, key: customers + RequestForm.customer, depth: load.depth)
            }
            try readJournal()
            return round
        }
    }

    /// One of the clients, which knows all nodes.
    func entrant(script: CallerScript, customers: String, _ load: CallerLoad) -> Entrant {
        Entrant(name: name, system: self) { [self] seconds in
            let addresses: String = ports.map { "127.0.0.1:\($0)" }.joined(separator: ",")
            let round: Entrant.Round = try script.run(
                seconds: seconds, load, customers: customers, arguments: [addresses], against: servers)
            try readJournal()
            return round
        }
    }

    /// The Swift client, in this process.
    func embedded(customers: String, _ load: CallerLoad) -> Entrant {
        let callers = EmbeddedCallers(
            addresses: nodes.clientPorts.map { "127.0.0.1:\($0)" }, customers: customers, load: load)
        return Entrant(name: name, system: self) { [self] seconds in
            let round: Entrant.Round = try callers.run(seconds: seconds)
            try readJournal()
            return round
        }
    }

    /// Gives credits under the rule `prepaid` to all customers with this prefix.
    func giveCredits(to customers: String) throws {
        let connection = try LatencyProbe(port: ports[0], patience: 60)
        let each: Int = 1_000
        for first in stride(from: 0, to: CallerLoad.customers, by: each) {
            let keys: [String] = (first..<first + each).map {
                #""\#(customers)\#(String(CallerLoad.customers + $0).dropFirst())":{"credits":1000000}"#
            }
            let answer: (status: Int, body: String) = try connection.call(
                "PUT /v1/rules/prepaid/keys", body: #"{"keys":{\#(keys.joined(separator: ","))}}"#)
            guard answer.status == 200 else { throw StartFailure(.failed, "storing credits got \(answer)") }
        }
        try readJournal()
    }

    func makeEarlyCalls() throws {
        try MillraceCaller(port: ports[0], .call, key: "", depth: Books.earlyCalls).send(early.bytes)
    }

    func books() throws -> Books {
        try readJournal()
        return Books(usage: try ["billed", "prepaid", "metered"].map(nodes.usage).reduce(0, +), journal: journal)
    }

    /// Nobody reads the peers' journals during a round, so this one is read between the rounds.
    private func readJournal() throws {
        try JournalReader.drain(port: ports[0]) { page in
            let tokens: [String] = AnswerBytes(bytes: Array(page.utf8)).values(after: #""tokens":"#, upTo: ",")
            journal += tokens.compactMap { Int($0) }.reduce(0, +)
        }
    }
}
