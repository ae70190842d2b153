import ArgumentParser
import Foundation

/// A row of `bench same-work`: how the callers send their calls, and who is compared.
enum CallingWay: String, CaseIterable, ExpressibleByArgument {
    case one, blocking, batches, asyncio, asyncio16, node, swift, reservations, teams, credits, overage

    static var legend: String { allCases.map { "\($0): \($0.title)" }.joined(separator: "; ") }

    var title: String {
        switch self {
        case .one: "one caller"
        case .blocking: "\(load.callers) blocking callers"
        case .batches: "\(load.callers) callers with batches of \(load.depth)"
        case .asyncio, .asyncio16: "one asyncio process, \(load.callers) calls at once"
        case .node: "one Node process, \(load.callers) calls at once"
        case .swift: "one embedded Swift client, \(load.callers) calls at once"
        case .reservations: "a reservation with its commit, in batches"
        case .teams: "a user with a team, in batches"
        case .credits: "a key with credits, in batches"
        case .overage: "a key with overage, in batches"
        }
    }

    private var load: CallerLoad {
        switch self {
        case .one: CallerLoad(callers: 1, depth: 1)
        case .blocking: CallerLoad(callers: 48, depth: 1)
        case .asyncio, .node, .swift: CallerLoad(callers: 256, depth: 1)
        case .asyncio16: CallerLoad(callers: 16, depth: 1)
        case .batches, .reservations, .teams, .credits, .overage: CallerLoad(callers: 6, depth: 256)
        }
    }

    /// Starts the servers. The first entrant is compared with the others. Entrants that share their servers have
    /// different customers, so that neither calls them beforehand for the other.
    func entrants(with tools: SameWorkTools, in owner: BenchProcesses) async throws -> [Entrant] {
        let millrace: MillraceBiller = try await .start(tools.millrace, in: owner)
        func besidePlain(_ name: String, _ work: MillraceCaller.Work) -> [Entrant] {
            [
                millrace.entrant(name, work, customers: "c", load),
                millrace.entrant("plain", .call, customers: "cb", load),
            ]
        }
        func python(customers: String) throws -> Entrant {
            millrace.entrant("Millrace, Python", try tools.python("millrace_callers.py"), customers: customers, load)
        }
        switch self {
        case .one, .blocking, .batches:
            let redis: RedisBiller = try await .start(with: tools, in: owner)
            let postgres: PostgresBiller = try await .start(with: tools, in: owner)
            return [
                millrace.entrant("Millrace", .call, customers: "c", load), redis.entrant(.twoDisks, load),
                postgres.entrant(load), redis.entrant(.primaryOnly, load),
            ]
        case .asyncio, .asyncio16:
            let redis: RedisBiller = try await .start(with: tools, in: owner)
            let script: CallerScript = try tools.python("redis_callers.py")
            return [
                try python(customers: "c"), redis.entrant(.twoDisks, script, load),
                redis.entrant(.primaryOnly, script, load),
            ]
        case .node:
            return [
                millrace.entrant("Millrace, Node", try tools.node(), customers: "c", load), try python(customers: "cb"),
            ]
        case .swift:
            return [millrace.embedded("Millrace, Swift", customers: "c", load), try python(customers: "cb")]
        case .overage: return besidePlain("from overage", .overage)
        case .reservations: return besidePlain("reserved and committed", .reservation)
        case .teams: return besidePlain("with a team", .team)
        case .credits:
            try millrace.giveCredits(to: "c")
            return besidePlain("from credits", .credits)
        }
    }
}
