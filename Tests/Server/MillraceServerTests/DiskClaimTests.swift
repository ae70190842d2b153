import Testing

@testable import MillraceServer

struct DiskClaimTests {
    @Test("Only one process at a time has a disk")
    func claims() {
        let disk = UInt64.random(in: 1 ... .max - 1)
        var first = DiskClaim(disk: disk)
        #expect(first != nil)
        #expect(DiskClaim(disk: disk) == nil)
        #expect(DiskClaim(disk: disk + 1) != nil)
        first = nil
        #expect(DiskClaim(disk: disk) != nil)
    }
}
