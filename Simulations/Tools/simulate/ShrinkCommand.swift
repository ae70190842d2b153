import ArgumentParser
import Foundation
import MillraceFaultFiles
import MillraceSimulator
import MillraceTerminalOutput
import MillraceWorkloadFiles

struct ShrinkCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shrink", abstract: "The smallest schedule that still fails, and its story.")

    @Option(help: "The seed of a failing run.")
    var seed: UInt64?

    @Option(help: "Or a saved schedule.")
    var file: String?

    @OptionGroup var choice: Choice
    @OptionGroup var reports: ReportOptions

    func validate() throws {
        guard (seed == nil) != (file == nil) else { throw ValidationError("name either --seed N or --file FILE") }
    }

    func run() async throws {
        try reports.plantBug()
        let schedule = try file.map { try ScheduleFile.read($0) } ?? choice.maker()(seed!)
        let progress = CommandProgress("shrink")
        progress.begin("\(schedule.faults.count) faults of seed \(schedule.seed)")
        let (smallest, tries) = try Shrink.smallest(of: schedule) {
            progress.advance("\($0.tries) runs, \($0.faults) faults left")
        }
        progress.end()
        if tries == 1 {
            say("the run does not fail: there is nothing to shrink")
            return
        }
        say("\(smallest.faults.count) faults are left after \(tries) runs:")
        for fault in smallest.plannedFaults { say("  - \(fault.line)") }
        try reports.tell(smallest, tellsAlways: true)
    }
}
