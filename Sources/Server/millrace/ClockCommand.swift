import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceRuleFiles
import MillraceServer

/// `millrace clock`: the clock by which windows and blocks end.
struct ClockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clock", abstract: "Show the cluster's clock, or set it to the wall clocks.",
        subcommands: [Show.self, Sync.self, Skip.self], defaultSubcommand: Show.self)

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

    struct Skip: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Move the clock of 'millrace dev --date' forward, to test a month's end.",
            discussion: "Windows, plans and blocks end on the way. Rates and reservations go by real time.")

        @Option(
            help: ArgumentHelp("A later date or time. A date means its beginning in UTC.", valueName: "2027-02-01"),
            transform: { try PretendedTime($0) })
        var to: PretendedTime

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let (client, goal): (HTTPClient, String) = (try HTTPClient(target.http), TimeText.render(to.ns))
                var clock: ClockStatus
                // Each call moves the clock by at most a day.
                repeat {
                    clock = try ClockStatus(
                        decoding: await client.get("POST", "/v1/clock/skip?to=\(goal)"), from: target)
                } while clock.timeMs < to.ns / 1_000_000
                let now: String = ClockStatus.text(ofMs: clock.timeMs)
                guard clock.timeMs < to.ns / 1_000_000 + 60_000 else {
                    throw StartFailure(
                        .failed, "it is \(now) already, and the clock cannot go back: start 'millrace dev' again")
                }
                print("It is \(now).")
            }
        }
    }

    private static func read(at target: Target) async throws -> Data {
        try await HTTPClient(target.http).get("GET", "/v1/clock")
    }
}

extension ClockStatus {
    fileprivate init(decoding data: Data, from target: Target) throws {
        do { self = try JSONDecoder().decode(ClockStatus.self, from: data) } catch {
            throw StartFailure(.failed, "what answers at \(target.oneNode) is not a Millrace node: \(error)")
        }
    }

    fileprivate var agrees: Bool { offsetMs.magnitude < 1_000 }

    fileprivate static func text(ofMs ms: Int64) -> String {
        Date(timeIntervalSince1970: Double(ms / 1_000)).ISO8601Format()
    }

    var text: String {
        let near: String =
            agrees
            ? "The cluster's clock agrees with the wall clocks."
            : "The cluster's clock is \(Self.distance(offsetMs: offsetMs)) the wall clocks, and will meet them by itself."
        let clocks: [(name: String, ms: Int64)] = [
            ("the cluster's clock", timeMs), ("a majority's wall clocks", wallTimeMs),
            ("the wall clock of node \(node)", nodeWallTimeMs),
        ]
        let rows: [[String]] = clocks.map { [$0.name, Self.text(ofMs: $0.ms)] }
        return ([Self.problem(offsetMs: offsetMs) ?? near, ""] + TextTable(rows: rows).lines).joined(separator: "\n")
    }
}
