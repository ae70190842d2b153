import MillraceModelRuns
import TestSupport
import Testing

struct BareRunTests {
    /// The first three named seeds reset a key with rows of several plans, after its rule has lost or moved their
    /// period. In the other two, tokens come back across a change of the limit, which the witness must allow for.
    @Test(
        arguments: Tier.sample(1...1_000 as ClosedRange<UInt64>, first: Tier.current == .quick ? 30 : 200) + [
            8_925, 10_845, 15_576, 27_772, 44_836,
        ])
    func theLogAloneAnswersAsTheModelDoes(seed: UInt64) {
        let report = ModelRun.report(seed: seed, steps: 50, isBare: true)
        #expect(report == nil, "\(report ?? "")")
    }
}
