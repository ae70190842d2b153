import MillraceSimulator
import TestSupport
import Testing

/// Whatever happens, no limit is exceeded, and everything works again after healing.
@Suite struct FaultTests {
    @Test(.long, arguments: [1] as [UInt64])
    func randomFaults(seed: UInt64) throws {
        let result = try Run.run(Profile.all.schedule(seed: seed))
        #expect(result.isFine, "\(result.violations)")
    }
}
