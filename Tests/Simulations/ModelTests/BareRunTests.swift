import MillraceModelRuns
import TestSupport
import Testing

struct BareRunTests {
    /// Seed 1,497 resets a key under a rule without a month, and 1,589 charges an erased key just after its block.
    @Test(
        arguments: Tier.sample(1...1_000 as ClosedRange<UInt64>, first: Tier.current == .quick ? 30 : 200) + [
            1_497, 1_589,
        ])
    func theLogAloneAnswersAsTheModelDoes(seed: UInt64) {
        let report = ModelRun.report(seed: seed, steps: 50, isBare: true)
        #expect(report == nil, "\(report ?? "")")
    }
}
