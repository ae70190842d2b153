import MillraceBasics
import TestSupport
import Testing

/// Checks the properties of the paper's figure 3 under all faults that its section 2 allows.
struct ChaosTests {
    @Test(
        "Safety at every step, progress after healing",
        arguments: Tier.sample([3, 5]), Tier.sample([(true, true), (true, false), (false, true), (false, false)]))
    func sweep(size: Int, switches: (preVote: Bool, checkQuorum: Bool)) {
        let seen = sweep(
            seeds: 1...40,
            Chaos.Options(size: size, steps: 3000, preVote: switches.preVote, checkQuorum: switches.checkQuorum))
        #expect(seen[.election, default: 0] > 100)
        #expect(seen[.commit, default: 0] > 500)
        let always: [Chaos.Event] = [
            .crash, .tornWrite, .compaction, .snapshot, .truncation, .forward, .transfer, .read,
        ]
        #expect(always.filter { seen[$0] == nil } == [], "a sweep without these would prove nothing")
    }

    @Test(
        "The same while members change, and disks are emptied or replaced by older copies; also after an upgrade",
        .long,
        arguments: Tier.sample([3, 5]), Tier.sample([false, true]))
    func members(size: Int, isUpgraded: Bool) {
        var seen: [Chaos.Event: Int] = [:]
        for (preVote, checkQuorum) in [(true, true), (true, false), (false, true), (false, false)] {
            let options = Chaos.Options(
                size: size, steps: 6000, preVote: preVote, checkQuorum: checkQuorum, changesMembers: true,
                isUpgraded: isUpgraded)
            seen.merge(sweep(seeds: 1...20, options), uniquingKeysWith: +)
        }
        #expect(Chaos.Event.allCases.filter { seen[$0] == nil } == [], "a sweep without these would prove nothing")
    }

    /// Runs all seeds, and returns how often each event happened.
    private func sweep(seeds: ClosedRange<UInt64>, _ options: Chaos.Options) -> [Chaos.Event: Int] {
        var seen: [Chaos.Event: Int] = [:]
        for seed in seeds {
            do {
                seen.merge(try Chaos.run(seed: seed, options).seen, uniquingKeysWith: +)
            } catch {
                Issue.record("seed \(seed), \(options): \(error)")
                break
            }
        }
        return seen
    }

    @Test("The same seed gives the same history", .long, arguments: [false, true])
    func determinism(changesMembers: Bool) throws {
        let options = Chaos.Options(
            size: 5, steps: 1500, preVote: true, checkQuorum: true, changesMembers: changesMembers)
        var traces: Set<UInt64> = []
        for seed in 1...20 as ClosedRange<UInt64> {
            let first = try Chaos.run(seed: seed, options).trace.value
            #expect(try Chaos.run(seed: seed, options).trace.value == first)
            traces.insert(first)
        }
        #expect(traces.count == 20)
    }
}
