import Foundation
import MillraceServer

/// A primary and two replicas that sync each write, with the function of billed.lua.
final class RedisBiller: Biller {
    let name: String = "Redis"
    let peer: RedisPeer
    private let cli: InstalledProgram
    private let early: RedisCaller

    private init(_ peer: RedisPeer, cli: InstalledProgram) throws {
        (self.peer, self.cli) = (peer, cli)
        early = try RedisCaller(port: peer.port, .never, key: "c-early", depth: Books.earlyCalls)
    }

    static func start(with tools: SameWorkTools, in owner: BenchProcesses) async throws -> RedisBiller {
        let folder: URL = try RedisPeer.folder(of: tools.redis)
        let peer: RedisPeer = try await RedisPeer.start(from: folder, .always, in: owner)
        let biller = try RedisBiller(peer, cli: InstalledProgram(at: folder.appending(path: "redis-cli")))
        let library: String = try String(contentsOf: tools.script("billed.lua"), encoding: .utf8)
        let output: String = try biller.command(["FUNCTION", "LOAD", library])
        guard output == "billed" else { throw StartFailure(.failed, "Redis has not loaded billed.lua: \(output)") }
        return biller
    }

    /// The native load, in each way of waiting.
    func entrants(_ load: CallerLoad) -> [Entrant] {
        let port: Int = peer.port
        return makeEntrants { (wait: RedisWait, seconds: Double, customers: String) throws -> Entrant.Round in
            try load.run(seconds: seconds) { _ in
                try RedisCaller(port: port, wait, key: customers + RequestForm.customer, depth: load.depth)
            }
        }
    }

    /// redis-py, in each way of waiting.
    func entrants(_ script: CallerScript, _ load: CallerLoad) -> [Entrant] {
        let peer: RedisPeer = self.peer
        return makeEntrants { (wait: RedisWait, seconds: Double, customers: String) throws -> Entrant.Round in
            try script.run(
                seconds: seconds, load, customers: customers, arguments: ["\(peer.port)", wait.rawValue],
                against: peer.processes)
        }
    }

    func makeEarlyCalls() throws { try early.repeatCall() }

    func books() throws -> Books {
        let answers: [String] = [try command(["FCALL", "usage", "0"]), try command(["XLEN", "journal"])]
        guard let usage = Int(answers[0]), let lines = Int(answers[1]) else {
            throw StartFailure(.failed, "cannot read Redis' books: \(answers)")
        }
        return Books(usage: usage, journal: lines)
    }

    /// `run` gets the way, the seconds, and the beginning of the customers' names, which each way has to itself.
    private func makeEntrants(_ run: @escaping (RedisWait, Double, String) throws -> Entrant.Round) -> [Entrant] {
        let port: Int = peer.port
        var all: [Entrant] = []
        for wait in RedisWait.allCases {
            let customers: String = "c\(all.count)"
            let name: String = wait == .never ? "Redis without `WAITAOF`" : "Redis"
            let way: String? = wait == .never ? nil : wait.rawValue
            let entrant = Entrant(name: name, system: self, way: way) { (seconds: Double) throws -> Entrant.Round in
                guard wait.needsNudger else { return try run(wait, seconds, customers) }
                return try RedisNudger.beside(port: port) { try run(wait, seconds, customers) }
            }
            all.append(entrant)
        }
        return all
    }

    private func command(_ words: [String]) throws -> String {
        try cli.output(["-p", "\(peer.port)"] + words, against: peer.processes)
            .trimmingCharacters(in: .whitespacesAndNewlines)
    }
}
