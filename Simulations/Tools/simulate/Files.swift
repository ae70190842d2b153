import ArgumentParser
import Foundation
import MillraceFaultFiles
import MillraceRuleFiles
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles

/// Scenarios, whether a user or `--save` wrote them.
enum ScenarioFile {
    /// `nodes` and `seconds` take the place of the file's values.
    static func read(_ path: String, nodes: Int? = nil, seconds: Int? = nil) throws -> Scenario {
        let scenario: Scenario
        do throws(ScenarioProblems) {
            let text: String = try MillraceRuleFiles.TextFile(reading: path, maximumBytes: FaultPlan.maximumBytes).text
            scenario = try Scenario.read(text, file: path, nodes: nodes, seconds: seconds)
        } catch {
            guard isRecording(path) else { throw stop("\(error)", code: 78) }
            throw stop("\(path) is a recording: use `simulate replay-traffic \(path) --profile split`", code: 78)
        }
        if !scenario.rules.isEmpty, let refusal = scenario.simulated(named: path).refusal {
            throw stop("\(path): \(refusal)", code: 78)
        }
        return scenario
    }

    private static func isRecording(_ path: String) -> Bool {
        guard !MillraceRuleFiles.TextFile.isPipe(path),
            let head = try? FileHandle(forReadingAtPath: path)?.read(upToCount: 40)
        else { return false }
        return String(decoding: head, as: UTF8.self).filter { !$0.isWhitespace }.hasPrefix(#"{"recording":"#)
    }
}

/// The scenarios of single runs.
enum ScheduleFile {
    static func read(_ path: String) throws -> Schedule {
        let scenario: Scenario = try ScenarioFile.read(path)
        return scenario.schedule(seed: scenario.seed ?? 1, named: path)
    }

    static func write(_ schedule: Schedule, to path: String) throws { try TextFile.write(schedule.text(), to: path) }
}

/// Traces as JSON lines (docs/internals/simulation.md has the format).
enum TraceFile {
    static func write(_ result: Run.Result, to path: String) throws {
        guard FileManager.default.createFile(atPath: path, contents: nil), let file = FileHandle(forWritingAtPath: path)
        else { throw stop("cannot write \(path)", code: 78) }
        defer { try? file.close() }
        do { try result.writeJSONLines { try file.write(contentsOf: Data($0.utf8)) } } catch {
            throw stop("cannot write \(path): \(error.localizedDescription)", code: 74)
        }
    }
}

/// Pages and other texts.
enum TextFile {
    static func write(_ text: String, to path: String) throws {
        do { try Data(text.utf8).write(to: URL(fileURLWithPath: path)) } catch {
            throw stop("cannot write \(path): \(error.localizedDescription)", code: 78)
        }
    }
}
