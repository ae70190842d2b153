import Foundation
import MillraceServer

/// A script of Simulations/Lab/SameWorkScripts, whose one process makes many calls at once with a client library.
struct CallerScript {
    static var env: InstalledProgram { InstalledProgram(at: URL(filePath: "/usr/bin/env")) }

    /// The arguments of `env` that start it.
    let command: [String]

    func run(seconds: Double, _ load: CallerLoad, customers: String, arguments: [String], against servers: [Process])
        throws -> Entrant.Round
    {
        let common: [String] = ["\(seconds)", "\(load.callers)", customers, "\(CallerLoad.customers)"]
        let output: String = try CallerScript.env.output(command + common + arguments, against: servers)
        let words: [Substring] = output.split(separator: "\n").last?.split(separator: " ") ?? []
        let numbers: [Double] = words.compactMap { Double($0) }
        guard words.count == 5, numbers.count == 5, let calls = Int(words[0]) else {
            throw StartFailure(.failed, "\(command.last ?? "") has failed: \(output.suffix(2_000))")
        }
        let figures = ResultTable.Round(
            perSecond: numbers[1], latency: Latency(median: numbers[3], p99: numbers[4]), processorTime: numbers[2])
        return Entrant.Round(calls: calls, figures: figures)
    }
}
