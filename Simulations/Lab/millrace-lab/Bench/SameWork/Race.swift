import Foundation
import MillraceServer
import MillraceTerminalOutput

/// The interleaved rounds of some entrants, and the check of each system's books after them.
struct Race {
    private struct Lane {
        let row: CallingWay
        let entrant: Entrant
        var rounds: [Entrant.Round] = []

        var labels: [String] { [row.title, entrant.name] }
        var figures: [ResultTable.Round] { rounds.map { $0.figures } }
        var speed: Double { median(figures.map { $0.perSecond }) }
    }

    private let title: String
    /// The first is the reference of the others.
    private var lanes: [Lane] = []

    init(title: String) { self.title = title }

    mutating func enter(_ entrants: [Entrant], in row: CallingWay) {
        for entrant in entrants { lanes.append(Lane(row: row, entrant: entrant)) }
    }

    /// Each system once.
    var systems: [any Biller] {
        var found: [any Biller] = []
        for lane in lanes where !found.contains(where: { $0 === lane.entrant.system }) {
            found.append(lane.entrant.system)
        }
        return found
    }

    mutating func run(rounds: Int, seconds: Double) throws {
        for system in systems { try system.makeEarlyCalls() }
        for round in 0..<rounds {
            Bench.tell(title, round: round, of: rounds)
            for i in lanes.indices {
                let entrant: Entrant = lanes[i].entrant
                do { lanes[i].rounds.append(try entrant.run(seconds)) } catch let error as POSIXError {
                    throw StartFailure(.failed, "\(entrant.name) has not answered (\(title)): \(error)")
                }
            }
        }
    }

    /// A line for each entrant, with the speeds of its rounds.
    var speeds: String {
        let lines: [String] = lanes.map { (lane: Lane) -> String in
            let way: String = lane.entrant.way.map { " (\($0))" } ?? ""
            return "  \(lane.row.title), \(lane.entrant.name)\(way): \(ResultTable.speeds(of: lane.figures))"
        }
        return lines.joined(separator: "\n")
    }

    /// Adds a line for each system in each row. Of a system's ways of calling, that with the highest median counts.
    func report(to table: inout ResultTable) {
        var best: [Lane] = []
        for lane in lanes {
            if let place = best.firstIndex(where: { $0.labels == lane.labels }) {
                if lane.speed > best[place].speed { best[place] = lane }
            } else {
                best.append(lane)
            }
        }
        for row in CallingWay.allCases {
            for lane in best where lane.row == row {
                table.add(lane.figures, as: lane.labels, beside: lanes[0].labels)
            }
        }
    }

    /// Repeats the early calls, and returns a line with each system's tokens. Throws if its books have another number.
    func audit() throws -> String {
        Bench.progress.advance("\(title), checking the books")
        let sums: [String] = try systems.map { system in
            var admitted: Int = Books.earlyCalls
            for lane in lanes where lane.entrant.system === system {
                admitted += lane.entrant.tokens * lane.rounds.reduce(0) { $0 + $1.calls }
            }
            try system.makeEarlyCalls()
            let books: Books = try system.books()
            guard books.usage == admitted, books.journal == admitted else {
                throw StartFailure(
                    .failed,
                    "\(system.name) has admitted \(admitted) tokens (\(title)), "
                        + "but its usage has \(books.usage), and its journal \(books.journal)")
            }
            return "\(system.name) \(admitted)"
        }
        return "    usage and journal equal the admitted tokens: " + sums.joined(separator: ", ")
    }
}
