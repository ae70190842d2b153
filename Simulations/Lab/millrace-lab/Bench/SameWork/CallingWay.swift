import ArgumentParser

/// A row of `bench same-work`: how the callers send their calls.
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

    /// The row whose Millrace is this row's reference. Rows with the same one run together, so that it has one figure.
    var base: CallingWay {
        switch self {
        case .one, .blocking, .batches, .asyncio, .asyncio16: self
        case .node, .swift: .asyncio
        case .reservations, .teams, .credits, .overage: .batches
        }
    }

    var load: CallerLoad {
        switch self {
        case .one: CallerLoad(callers: 1, depth: 1)
        case .blocking: CallerLoad(callers: 48, depth: 1)
        case .asyncio, .node, .swift: CallerLoad(callers: 256, depth: 1)
        case .asyncio16: CallerLoad(callers: 16, depth: 1)
        case .batches, .reservations, .teams, .credits, .overage: CallerLoad(callers: 6, depth: 256)
        }
    }
}
