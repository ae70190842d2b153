import Foundation

/// Starts the servers for rows that have the same ``CallingWay/base``, and says who calls them.
struct Lineup {
    let tools: SameWorkTools
    let owner: BenchProcesses

    /// The first entrant is the reference. It has a cluster to itself, so its figure does not depend on the other rows.
    func race(of rows: [CallingWay], base: CallingWay) async throws -> Race {
        var race = Race(title: base.title)
        let own: MillraceBiller = try await MillraceBiller.start(tools.checkout.millrace, in: owner)
        race.enter([try entrant(for: base, at: own, customers: "c")], in: base)
        let variants: [CallingWay] = rows.filter { $0 != base }
        if !variants.isEmpty {
            let shared: MillraceBiller = try await MillraceBiller.start(tools.checkout.millrace, in: owner)
            for (number, row) in variants.enumerated() {
                // Each has its own customers, so that none calls them beforehand for another.
                race.enter([try entrant(for: row, at: shared, customers: "c\(number)")], in: row)
            }
        }
        // The peers start last, since only a complete race stops PostgreSQL cleanly.
        if rows.contains(base) {
            let others: [Entrant] = try await peers(for: base)
            race.enter(others, in: base)
        }
        return race
    }

    private func entrant(for row: CallingWay, at nodes: MillraceBiller, customers: String) throws -> Entrant {
        switch row {
        case .one, .blocking, .batches: return nodes.entrant(work: .call, customers: customers, row.load)
        case .asyncio, .asyncio16:
            return nodes.entrant(script: try tools.python("millrace_callers.py"), customers: customers, row.load)
        case .node: return nodes.entrant(script: try tools.node(), customers: customers, row.load)
        case .swift: return nodes.embedded(customers: customers, row.load)
        case .reservations: return nodes.entrant(work: .reservation, customers: customers, row.load)
        case .teams: return nodes.entrant(work: .team, customers: customers, row.load)
        case .overage: return nodes.entrant(work: .overage, customers: customers, row.load)
        case .credits:
            try nodes.giveCredits(to: customers)
            return nodes.entrant(work: .credits, customers: customers, row.load)
        }
    }

    private func peers(for row: CallingWay) async throws -> [Entrant] {
        let redis: RedisBiller = try await RedisBiller.start(with: tools, in: owner)
        if row == .asyncio || row == .asyncio16 {
            return redis.entrants(try tools.python("redis_callers.py"), row.load)
        }
        let postgres: PostgresBiller = try await PostgresBiller.start(with: tools, in: owner)
        return redis.entrants(row.load) + [postgres.entrant(row.load)]
    }
}
