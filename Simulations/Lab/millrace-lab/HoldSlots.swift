import ArgumentParser
import Foundation
import Logging
import MillraceClient
import MillraceLimiterCore
import MillraceSystemTime

/// An embedded client whose callers each take a slot, and work until they lose it. It is for tests.
///
/// When work begins or ends, it prints `begin` or `end`, the slot, its generation and the time.
struct HoldSlots: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "hold-slots", abstract: "Hold slots through an embedded client.", shouldDisplay: false)

    @Option(help: "The nodes' addresses, as in --clients, with commas between them.")
    var nodes: String

    @Option(help: "The rule whose slots to take.")
    var rule: String

    @Option(help: "The number of callers.")
    var callers: UInt16

    func run() async throws {
        let client = try MillraceClient(
            .init(nodes: .list(nodes.split(separator: ",").map(String.init))), logger: Logger(label: "hold-slots"))
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await client.run() }
            for _ in 0..<callers { group.addTask { [rule] in try await HoldSlots.work(client, rule: rule) } }
        }
    }

    private static func work(_ client: MillraceClient, rule: String) async throws {
        while true {
            do {
                return try await client.withSlot(rule, key: "gpu") { slot in
                    note("begin", slot)
                    defer { note("end", slot) }
                    try await Task.sleep(for: .seconds(3_600))
                }
            } catch let error as MillraceClientError {
                if error.code == .slotLost { return }
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    private static func note(_ event: String, _ slot: MillraceClient.Slot) {
        let line = "\(event) \(slot.number) \(slot.generation) \(SystemClock.now().ns)\n"
        FileHandle.standardOutput.write(Data(line.utf8))
    }
}
