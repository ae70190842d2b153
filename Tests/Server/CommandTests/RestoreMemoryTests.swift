import MillraceServer
import Testing

@testable import millrace

@Suite struct RestoreMemoryTests {
    private let memory: RestoreMemory = RestoreMemory(bytes: 1_200 << 20)

    @Test func aBackupOfMoreThanAThirdIsRefused() throws {
        try memory.checkCanHold(backupBytes: 400 << 20)
        let failure: StartFailure? = #expect(throws: StartFailure.self) {
            try memory.checkCanHold(backupBytes: 400 << 20 + 1)
        }
        #expect(failure?.description.contains("may use 1200 MiB") == true)
    }

    @Test func aBackupThatMayNotFitGetsItsCauseBeforehand() {
        #expect(memory.warning(backupBytes: 144 << 20) == nil)
        #expect(memory.warning(backupBytes: 144 << 20 + 1) != nil)
        #expect(memory.warning(backupBytes: 400 << 20)?.contains("may need 3248 MiB") == true)
    }
}
