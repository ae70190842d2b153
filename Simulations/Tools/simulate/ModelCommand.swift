import ArgumentParser
import MillraceModelRuns

struct ModelCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "model",
        abstract: "Compares the answers to random calls with the model's, and shrinks the scripts that differ.")

    @Option(help: "The first seed.") var seed: UInt32 = 1
    @Option(help: "The number of scripts.") var scripts: UInt32 = 100
    @Option(help: "The steps of each script.") var steps: UInt16 = 50
    @Flag(help: "Print failing scripts as they are.") var noShrink: Bool = false
    @Flag(help: "Run the log's judge alone, without a cluster.") var bare: Bool = false

    func run() throws {
        var failed: Int = 0
        for seed in UInt64(seed)..<UInt64(seed) + UInt64(scripts) {
            guard let report = ModelRun.report(seed: seed, steps: Int(steps), shrinks: !noShrink, isBare: bare) else {
                continue
            }
            say(report + "\n")
            failed += 1
        }
        say("\(failed) of \(scripts) scripts differ from the model")
        if failed > 0 { throw ExitCode(1) }
    }
}
