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
        guard words.count == 3, let calls = Int(words[0]), let perSecond = Double(words[1]), let time = Double(words[2])
        else { throw StartFailure(.failed, "\(command.last ?? "") has failed: \(output.suffix(2_000))") }
        return Entrant.Round(calls: calls, perSecond: perSecond, callerTime: time)
    }
}
