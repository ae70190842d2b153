import ArgumentParser
import Foundation
import MillraceModelRuns
import Synchronization

struct ModelCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "model",
        abstract: "Compares the answers to random calls with the model's, and shrinks the scripts that differ.")

    @Option(help: "The first seed.") var seed: UInt32 = 1
    @Option(help: "The number of scripts.") var scripts: UInt32 = 100
    @Option(help: "The steps of each script.") var steps: UInt16 = 50
    @Flag(help: "Print failing scripts as they are.") var noShrink: Bool = false
    @Flag(help: "Run the log's judge alone, without a cluster.") var bare: Bool = false
    @Option(help: "How many scripts run at the same time.") var jobs: Int = ProcessInfo.processInfo.activeProcessorCount

    func validate() throws {
        guard (1...256).contains(jobs) else { throw ValidationError("--jobs must be from 1 to 256, not \(jobs)") }
    }

    func run() throws {
        let end: UInt64 = UInt64(seed) + UInt64(scripts)
        let failed = Mutex<Int>(0)
        DispatchQueue.concurrentPerform(iterations: jobs) { [self] job in
            for seed in stride(from: UInt64(seed) + UInt64(job), to: end, by: jobs) {
                guard let report = ModelRun.report(seed: seed, steps: Int(steps), shrinks: !noShrink, isBare: bare)
                else { continue }
                failed.withLock { count in
                    say(report + "\n")
                    count += 1
                }
            }
        }
        let count: Int = failed.withLock { $0 }
        say("\(count) of \(scripts) scripts differ from the model")
        if count > 0 { throw ExitCode(1) }
    }
}
