import Foundation
import TestSupport
import Testing

/// Every replica judges each entry, also those of an old log. So the entries of a released format must keep their
/// outcomes, and leave the same snapshot after the switch, to the byte. The program of 5355d903 has given the hashes of
/// the formats up to 14.
struct RecordedHashTests {
    private static let recorded: [Int: [UInt64]] = [
        11: [
            0xf2cf_c786_0551_ce99, 0xcc60_59ab_fec1_17ea, 0x0775_6b9f_4d28_ab7b, 0x0a49_950b_b5cb_fe57,
            0x241c_fa66_b935_882f, 0x06fd_4086_c4f4_fc55,
        ],
        12: [
            0x8e6d_311b_01b5_48c8, 0x09d4_a364_16c8_40a6, 0x6894_a829_e75d_dd78, 0xb7bb_cd40_9e32_4ec2,
            0xaac5_33e3_9d00_6108, 0xd905_e436_a14b_7e4f,
        ],
        13: [
            0xdf85_e7b0_bfbf_c1fe, 0x5d35_a25c_a22f_c468, 0xf064_c17a_6e0b_d02d, 0xdb79_f0be_4d01_182a,
            0xe61e_e7c9_8850_d036, 0x4110_25d4_c309_e084,
        ],
        14: [
            0xd44a_520a_c081_8950, 0x7c6f_b6b7_29e1_b289, 0xc62d_0b5e_ed04_8792, 0xdb84_0995_5b27_13ce,
            0x04ac_24cc_59ca_092a, 0x1403_8c5b_1816_4f36,
        ],
        15: [
            0xfb0a_4435_9cdb_99bb, 0x8145_4d68_8111_fdd5, 0x613a_0eed_68ec_5dd6, 0x809b_b90b_d97c_d148,
            0xb032_6b2d_ff28_ea34, 0xc5ce_80d0_6712_4664,
        ],
    ]

    /// One hash for each group of eight seeds. Some runs begin in the format before, and none ends before format 14.
    private func hash(ofGroup group: Int, format: Int, restarts: Bool) throws -> UInt64 {
        try (0..<8).reduce(0) { sum, member in
            let upgrades: Bool = format > 11 && member % 4 == 0
            var log = try RandomLog(
                seed: UInt64(format << 16 | group << 3 | member), format: format - (upgrades ? 1 : 0))
            _ = try log.run(batches: 60, restarts: restarts)
            if upgrades { log.upgrade(to: format) }
            _ = try log.run(batches: 220, restarts: restarts)
            if format < 14 { log.upgrade(to: 14) }
            return try sum ^ log.run(batches: 20, restarts: restarts)
        }
    }

    @Test(arguments: [11, 12, 13, 14, 15])
    func entriesKeepTheirMeaning(format: Int) throws {
        #expect(try hash(ofGroup: 0, format: format, restarts: false) == Self.recorded[format]![0])
    }

    @Test(.slow, arguments: [11, 12, 13, 14, 15])
    func theyKeepItInMoreRunsAndThroughSnapshots(format: Int) throws {
        let hashes: [UInt64] = try (0..<6).map { try hash(ofGroup: $0, format: format, restarts: $0 == 0) }
        #expect(hashes == Self.recorded[format], "\(format): \(hashes.map { String($0, radix: 16) })")
    }

    /// In these calls, most keys come several times. The program of 0.6.0 has given the hashes.
    @Test(
        arguments: [(13, 0x2f05_a53d_a24b_8d85), (14, 0xb0a9_07b0_cc0d_6a1b), (15, 0x6f53_7fcc_0e90_b838)]
            as [(Int, UInt64)])
    func longCallsKeepTheirMeaning(format: Int, recorded: UInt64) throws {
        let hash: UInt64 = try (0..<6).reduce(0) { sum, seed in
            var log = try RandomLog(seed: UInt64(seed), format: format)
            log.mostPermits = seed % 2 == 0 ? 8 : 40
            return try sum ^ log.run(batches: 160, restarts: false)
        }
        #expect(hash == recorded, "\(String(hash, radix: 16))")
    }

    @Test(arguments: Tier.sample(0..<40 as Range<UInt64>, first: 4))
    func aSnapshotChangesNoResultOfTheNewestFormat(seed: UInt64) throws {
        let hashes: [UInt64] = try [false, true].map { restarts in
            var log = try RandomLog(seed: seed, format: 14)
            _ = try log.run(batches: 40, restarts: restarts)
            log.upgrade(to: 15)
            _ = try log.run(batches: 40, restarts: restarts)
            log.upgrade(to: 16)
            return try log.run(batches: 200, restarts: restarts)
        }
        #expect(hashes[0] == hashes[1])
    }

    /// Each line has a format, a seed, the hash, and what that run's table was after 100 batches.
    @Test func snapshotsOfEarlierFormatsKeepTheirMeaning() throws {
        let lines: [Substring] = try Repository.text(of: "Tests/Fixtures/accounts.txt").split(separator: "\n")
        #expect(lines.count == 18)
        for words in lines.map({ $0.split(separator: " ").map(String.init) }) {
            var log = try RandomLog(seed: UInt64(words[1])!, format: Int(words[0])!)
            _ = try log.run(batches: 100, restarts: false)
            try log.restart(from: Array(Data(base64Encoded: words[3])!))
            _ = try log.run(batches: 20, restarts: false)
            log.upgrade(to: 14)
            #expect(try String(log.run(batches: 20, restarts: false), radix: 16) == words[2], "seed \(words[1])")
        }
    }
}
