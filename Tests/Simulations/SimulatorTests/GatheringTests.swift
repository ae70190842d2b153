import TestSupport
import Testing

@testable import MillraceSimulator

/// Requests for several permits, and reservations, which move their rules to the log during faults.
@Suite struct GatheringTests {
    @Test(
        "Tokens that are put back can be admitted only once more", .slow,
        arguments: Tier.sample([Profile.calm, .clients, .clock, .all]))
    func returnedTokens(profile: Profile) throws {
        for seed in Tier.sample(1...2 as ClosedRange<UInt64>) {
            var schedule = profile.schedule(seed: seed, seconds: 3)
            schedule.conditions.gatheringsPerSecond = 40
            schedule.conditions.tinyBatches = false
            schedule.conditions.clients = min(schedule.conditions.clients, 20)
            let result = try Run.run(schedule)
            #expect(result.isFine, "seed \(seed): \(result.violations)")
            #expect(result.marks[.ruleMoved] > 0 && result.marks[.returned] > 0)
        }
    }
}
