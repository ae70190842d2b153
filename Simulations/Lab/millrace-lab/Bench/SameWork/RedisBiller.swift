import Foundation
import MillraceServer

/// A primary and two replicas that sync each write, with the function of billed.lua.
final class RedisBiller: Biller {
    let name: String = "Redis"
    private let peer: RedisPeer
    private let cli: InstalledProgram
    private let early: RequestForm = RedisCaller.form(.primaryOnly, key: "c-early", depth: Books.earlyCalls)

    private init(_ peer: RedisPeer, cli: InstalledProgram) { (self.peer, self.cli) = (peer, cli) }

    static func start(with tools: SameWorkTools, in owner: BenchProcesses) async throws -> RedisBiller {
        let folder: URL = try RedisPeer.folder(of: tools.redis)
        let peer: RedisPeer = try await RedisPeer.start(from: folder, .always, in: owner)
        let biller = RedisBiller(peer, cli: InstalledProgram(at: folder.appending(path: "redis-cli")))
        let library: String = try String(contentsOf: tools.script("billed.lua"), encoding: .utf8)
        let output: String = try biller.command(["FUNCTION", "LOAD", library])
        guard output == "billed" else { throw StartFailure(.failed, "Redis has not loaded billed.lua: \(output)") }
        return biller
    }

    /// The native load.
    func entrant(_ wait: RedisCaller.Wait, _ load: CallerLoad) -> Entrant {
        entrant(wait) { [port = peer.port] seconds, customers in
            try load.run(seconds: seconds) { _ in
                try RedisCaller(port: port, wait, key: customers + RequestForm.customer, depth: load.depth)
            }
        }
    }

    /// redis-py.
    func entrant(_ wait: RedisCaller.Wait, _ script: CallerScript, _ load: CallerLoad) -> Entrant {
        entrant(wait) { [peer] seconds, customers in
            try script.run(
                seconds: seconds, load, customers: customers, arguments: ["\(peer.port)", wait.rawValue],
                against: peer.processes)
        }
    }

    func makeEarlyCalls() throws {
        try RedisCaller(port: peer.port, .primaryOnly, key: "", depth: Books.earlyCalls).send(early.bytes)
    }

    func books() throws -> Books {
        let answers: [String] = [try command(["FCALL", "usage", "0"]), try command(["XLEN", "journal"])]
        guard let usage = Int(answers[0]), let lines = Int(answers[1]) else {
            throw StartFailure(.failed, "cannot read Redis' books: \(answers)")
        }
        return Books(usage: usage, journal: lines)
    }

    /// `run` gets the seconds, and the beginning of the customers' names.
    private func entrant(_ wait: RedisCaller.Wait, run: @escaping (Double, String) throws -> Entrant.Round) -> Entrant {
        switch wait {
        case .primaryOnly: Entrant(name: "Redis without WAITAOF", system: self) { try run($0, "cb") }
        case .twoDisks:
            Entrant(name: "Redis", system: self) { [port = peer.port] seconds in
                try RedisNudger.beside(port: port) { try run(seconds, "c") }
            }
        }
    }

    private func command(_ words: [String]) throws -> String {
        try cli.output(["-p", "\(peer.port)"] + words, against: peer.processes)
            .trimmingCharacters(in: .whitespacesAndNewlines)
    }
}
