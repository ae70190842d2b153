import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Generated scripts on real processes, judged by the model. `MILLRACE_FUZZ_FROM` is the first seed.
    @Suite(.timeLimit(.minutes(30)))
    struct ModelScriptTests {
        private static let scriptsAtOnce: UInt64 = Tier.isLong ? 30 : 18
        private static let firstSeed: UInt64 =
            ProcessInfo.processInfo.environment["MILLRACE_FUZZ_FROM"].flatMap { UInt64($0) } ?? 1

        @Test("HTTP, RESP, gRPC and the Swift client answer as the model does", arguments: Tier.sample(UInt64(0)..<8))
        func scripts(group: UInt64) async throws {
            let seeds: [UInt64] = (0..<Self.scriptsAtOnce).map { Self.firstSeed + group * Self.scriptsAtOnce + $0 }
            // The embedded client needs the threads of tasks, so the scripts must not block one.
            let (disagreements, judged) = try await withCheckedThrowingContinuation { continuation in
                Thread { continuation.resume(with: Result { try Self.play(seeds) }) }.start()
            }
            for disagreement in disagreements { Issue.record("\(disagreement)") }
            let counts: [String: Int] = Dictionary(grouping: judged) { $0 }.mapValues(\.count)
            print("  judged calls: \(counts)")
            #expect(counts.count == 4)
        }

        /// A disagreement proves nothing if a busy machine has kept the true times from the judge. Such a script is
        /// played again, but must agree in the end.
        private static func play(_ seeds: [UInt64], attempts: Int = 3) throws -> (
            disagreements: [String], judged: [String]
        ) {
            let players: [ScriptPlayer] = seeds.map { ScriptPlayer(seed: $0, steps: Tier.isLong ? 40 : 12) }
            try ScriptedCluster.play(players)
            let void: [ScriptPlayer] = players.filter { attempts > 1 && $0.isDisturbed && $0.disagreement != nil }
            for player in void { print("  disturbed, and played again: \(player.disagreement!)") }
            let again = try void.isEmpty ? nil : play(void.map(\.seed), attempts: attempts - 1)
            let valid: [ScriptPlayer] = players.filter { player in !void.contains { $0 === player } }
            return (
                valid.compactMap(\.disagreement) + (again?.disagreements ?? []),
                valid.flatMap(\.judged) + (again?.judged ?? [])
            )
        }
    }
}
