import ArgumentParser
import Foundation
import MillraceLimiterCore
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles

/// Schedules as JSON.
enum ScheduleFile {
    /// The maximum size of a file, in bytes.
    static let maximumBytes = 16 << 20

    static func read(_ path: String) throws -> Schedule {
        guard let data = FileManager.default.contents(atPath: path) else {
            throw stop(
                "\(path) cannot be read: name a file that `simulate run --save` or `shrink --save` wrote", code: 78)
        }
        guard data.count <= maximumBytes else {
            throw stop("\(path) has \(data.count) bytes, more than any schedule (\(maximumBytes))", code: 78)
        }
        guard (try? JSONSerialization.jsonObject(with: data)) != nil else {
            throw stop(
                "\(path) is not JSON: name a file that `simulate run --save` or `shrink --save` wrote. "
                    + "For a recording, use `simulate replay-traffic`", code: 78)
        }
        struct Version: Decodable { var version: Int }
        if let known = try? JSONDecoder().decode(Version.self, from: data), known.version != Schedule.version {
            throw stop(
                "\(path) is a schedule of version \(known.version), this program knows version \(Schedule.version): make it again from "
                    + "its seed", code: 78)
        }
        do {
            let schedule = try Schedule(json: data)
            guard (1...5).contains(schedule.nodes), schedule.faultTime > 0, schedule.faultTime <= 3_600_000_000_000,
                !schedule.workload.loads.isEmpty, schedule.workload.loads.allSatisfy({ $0.keys > 0 })
            else {
                throw stop(
                    "\(path): nodes must be 1 to 5, the time up to an hour, and something must be asked for", code: 78)
            }
            if let refusal = schedule.workload.refusal { throw stop("\(path): \(refusal)", code: 78) }
            return schedule
        } catch let error as DecodingError {
            throw stop(
                "\(path) is not a valid schedule: \(describe(error)): correct it, or make it again from its seed",
                code: 78)
        }
    }

    static func write(_ schedule: Schedule, to path: String) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        do { try encoder.encode(schedule).write(to: URL(fileURLWithPath: path)) } catch {
            throw stop("cannot write \(path): \(error.localizedDescription)", code: 78)
        }
    }

    private static func describe(_ error: DecodingError) -> String {
        func place(_ context: DecodingError.Context) -> String {
            let path = context.codingPath.map(\.stringValue).joined(separator: ".")
            return path.isEmpty ? context.debugDescription : "at '\(path)': \(context.debugDescription)"
        }
        switch error {
        case .keyNotFound(let key, let context):
            return "'\((context.codingPath + [key]).map(\.stringValue).joined(separator: "."))' is missing"
        case .typeMismatch(_, let context), .valueNotFound(_, let context), .dataCorrupted(let context):
            return place(context)
        @unknown default: return "\(error)"
        }
    }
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

/// A user's own workload and rules.
enum WorkloadFile {
    static func read(_ path: String) throws -> Scenario {
        guard let data = FileManager.default.contents(atPath: path), let text = String(data: data, encoding: .utf8)
        else {
            throw stop("\(path) cannot be read as text", code: 78)
        }
        if text.prefix(40).filter({ !$0.isWhitespace }).hasPrefix(#"{"recording":"#) {
            throw stop("\(path) is a recording: use `simulate replay-traffic \(path) --profile split`", code: 78)
        }
        do { return try Scenario.read(text, file: path) } catch {
            throw stop("\(error)", code: 78)
        }
    }
}

extension Workload {
    /// Converts a workload file to the simulator's representation.
    init(_ file: Scenario, name: String) throws {
        self = file.simulated(named: name)
        if let refusal { throw stop("\(name): \(refusal)", code: 78) }
    }
}
