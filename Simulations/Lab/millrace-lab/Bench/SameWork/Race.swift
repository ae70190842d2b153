import Foundation
import MillraceServer
import MillraceTerminalOutput

/// The interleaved rounds of one row, and the check of each system's books after them.
struct Race {
    private let title: String
    private let entrants: [Entrant]
    /// The rounds of each entrant.
    private var results: [[Entrant.Round]]

    init(title: String, entrants: [Entrant]) {
        (self.title, self.entrants, results) = (title, entrants, entrants.map { _ in [] })
    }

    /// Each system once.
    var systems: [any Biller] {
        entrants.reduce(into: []) { found, entrant in
            if !found.contains(where: { $0 === entrant.system }) { found.append(entrant.system) }
        }
    }

    mutating func run(rounds: Int, seconds: Double) throws {
        for system in systems { try system.makeEarlyCalls() }
        for round in 0..<rounds {
            Bench.tell(title, round: round, of: rounds)
            for (i, entrant) in entrants.enumerated() {
                do { results[i].append(try entrant.run(seconds)) } catch let error as POSIXError {
                    throw StartFailure(.failed, "\(entrant.name) has not answered (\(title)): \(error)")
                }
            }
        }
    }

    /// A line for each entrant: its medians, and the median of the first entrant's ratios to it in the same round.
    var table: String {
        let lines: [String] = entrants.indices.map { i in
            let speeds: [Double] = results[i].map(\.perSecond)
            let times: [Double] = results[i].compactMap(\.callerTime)
            let ratios: [Double] = zip(results[0], speeds).map { $0.perSecond / $1 }
            let columns: [String] = [
                "    " + entrants[i].name.padding(toLength: 24, withPad: " ", startingAt: 0),
                String(format: "%7.0f/s (%6.0f to %6.0f)", median(speeds), speeds.min() ?? 0, speeds.max() ?? 0),
                times.isEmpty ? String(repeating: " ", count: 16) : String(format: "caller %6.1f us", median(times)),
                i == 0 ? "" : String(format: "the first has %.2fx", median(ratios)),
            ]
            return columns.joined(separator: "  ")
        }
        return (["  " + title] + lines).joined(separator: "\n")
    }

    /// Repeats the early calls, and returns a line with each system's tokens. Throws if its books have another number.
    func audit() throws -> String {
        Bench.progress.advance("\(title), checking the books")
        let sums: [String] = try systems.map { system in
            var admitted: Int = Books.earlyCalls
            for (entrant, rounds) in zip(entrants, results) where entrant.system === system {
                admitted += entrant.tokens * rounds.reduce(0) { $0 + $1.calls }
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
