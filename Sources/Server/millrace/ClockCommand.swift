import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer

/// `millrace clock`: the clock by which windows and blocks end.
struct ClockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clock", abstract: "Show the cluster's clock, or set it to the wall clocks.",
        subcommands: [Show.self, Sync.self], defaultSubcommand: Show.self)

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Show the cluster's clock beside the wall clocks.")

        @OptionGroup var target: Target

        @Flag(help: "Print the node's answer as JSON.")
        var json = false

        func run() async throws {
            try await withExitCodes {
                let data: Data = try await ClockCommand.read(at: target)
                print(json ? String(decoding: data, as: UTF8.self) : try ClockStatus(decoding: data, from: target).text)
            }
        }
    }

    struct Sync: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Set the cluster's clock to the wall clocks.",
            discussion: """
                First check with 'millrace clock' that the wall clocks are right. Going forward ends the calendar windows \
                in between, and their usage does not come back. It needs the scope 'admin'.
                """)

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let before = try ClockStatus(decoding: await ClockCommand.read(at: target), from: target)
                let data: Data = try await HTTPClient(target.http).get("POST", "/v1/clock/sync")
                print(try ClockStatus(decoding: data, from: target).text)
                if !before.agrees { print("\nIt was \(ClockStatus.distance(offsetMs: before.offsetMs)) them.") }
            }
        }
    }

    private static func read(at target: Target) async throws -> Data {
        guard let answer = try await HTTPClient(target.http).answerIfKnown("/v1/clock") else {
            throw StartFailure(.failed, "the node runs a release that cannot show or set its clock: upgrade all nodes")
        }
        return answer.body
    }
}

extension ClockStatus {
    fileprivate init(decoding data: Data, from target: Target) throws {
        do { self = try JSONDecoder().decode(ClockStatus.self, from: data) } catch {
            throw StartFailure(.failed, "what answers at \(target.oneNode) is not a Millrace node: \(error)")
        }
    }

    fileprivate var agrees: Bool { offsetMs.magnitude < 1_000 }

    var text: String {
        let near: String =
            agrees
            ? "The cluster's clock agrees with the wall clocks."
            : "The cluster's clock is \(Self.distance(offsetMs: offsetMs)) the wall clocks, and will meet them by itself."
        let clocks: [(name: String, ms: Int64)] = [
            ("the cluster's clock", timeMs), ("a majority's wall clocks", wallTimeMs),
            ("the wall clock of node \(node)", nodeWallTimeMs),
        ]
        let rows: [[String]] = clocks.map {
            [$0.name, Date(timeIntervalSince1970: Double($0.ms / 1_000)).ISO8601Format()]
        }
        return ([Self.problem(offsetMs: offsetMs) ?? near, ""] + TextTable(rows: rows).lines).joined(separator: "\n")
    }
}
