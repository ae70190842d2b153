import TestSupport
import Testing

/// Every replica judges each entry, also while nodes of two releases share a log. So the entries of a released format
/// must keep their outcomes and their snapshots to the byte. The program of bdaaa6d9 has given the
/// hashes of formats 11 to 13. Those of a format that is not released yet change only with a mend.
struct RecordedHashTests {
    private static let recorded: [Int: [UInt64]] = [
        11: [
            0x6d2a_049f_3086_b6ff, 0xb2e5_3157_3c01_6100, 0xa146_0543_549c_b8d9, 0x16b3_437b_f1d5_2ead,
            0x2910_561d_7826_acaa, 0xf31f_5c8b_2b6c_20eb,
        ],
        12: [
            0x647c_4a40_6c89_071a, 0x0405_8c80_6abf_db09, 0xe0de_1a8a_ccbf_d654, 0x66ed_8b9a_ccfa_bd77,
            0xc120_a4e6_e3c2_d677, 0x6f07_9f93_908d_f9b0,
        ],
        13: [
            0x9d62_7b61_af35_b8dc, 0x3be4_6ba7_13a1_b7f5, 0x73f4_ca37_2524_de23, 0x2823_ccc5_5933_1211,
            0x0c7e_c8ed_4b4c_05a6, 0xcaa3_82b6_118a_9978,
        ],
        14: [
            0x6651_c629_47dd_989a, 0x3870_09da_d6b5_42f1, 0x6a55_0dc6_8d8f_3ac8, 0xab0e_3274_f983_f54e,
            0x3aaf_befe_a942_b0e3, 0xae02_9b44_10e8_9bfb,
        ],
    ]

    /// One hash for each group of eight seeds. A run begins in the format before, and has an upgrade on its way.
    private func hash(ofGroup group: Int, format: Int, restarts: Bool) throws -> UInt64 {
        try (0..<8).reduce(0) { sum, member in
            let upgrades: Bool = format > 11 && member % 4 == 0
            var log = try RandomLog(
                seed: UInt64(format << 16 | group << 3 | member), format: format - (upgrades ? 1 : 0))
            _ = try log.run(batches: 60, restarts: restarts && !upgrades)
            if upgrades { log.upgrade(to: format) }
            return try sum ^ log.run(batches: 240, restarts: restarts)
        }
    }

    @Test(arguments: [11, 12, 13, 14])
    func entriesKeepTheirMeaning(format: Int) throws {
        #expect(try hash(ofGroup: 0, format: format, restarts: false) == Self.recorded[format]![0])
    }

    /// Snapshots of format 11 lack the loans, so a restart changes later answers there.
    @Test(.slow, arguments: [11, 12, 13, 14])
    func theyKeepItInMoreRunsAndThroughSnapshots(format: Int) throws {
        let hashes: [UInt64] = try (0..<6).map {
            try hash(ofGroup: $0, format: format, restarts: format > 11 && $0 == 0)
        }
        #expect(hashes == Self.recorded[format], "\(hashes.map { String($0, radix: 16) })")
    }
}
