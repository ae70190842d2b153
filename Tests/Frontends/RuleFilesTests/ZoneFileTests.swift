import Foundation
import MillraceLimiterCore
import Testing

@testable import MillraceRuleFiles

/// The two tables of time zones. Their versions differ, so each is compared with another reader of the same table.
struct ZoneFileTests {
    private static let march2026: Int64 = 1_772_964_000
    /// Days in January and July of 2027, and in July of 2099.
    private static let days: [Int64] = [1_800_000_000, 1_815_000_000, 4_087_000_000]

    /// A file with one change, from 8 to 7 hours west of UTC.
    private func file(changingAt time: Int64, then rule: String) -> [UInt8] {
        func bytes(_ value: some FixedWidthInteger) -> [UInt8] { withUnsafeBytes(of: value.bigEndian) { Array($0) } }
        func header(times: Int32) -> [UInt8] {
            Array(
                [Array("TZif2".utf8), Array(repeating: 0, count: 27), bytes(times), bytes(Int32(2)), [0, 0, 0, 0]]
                    .joined())
        }
        let types: [UInt8] = [-28_800, -25_200].flatMap { (offset: Int32) in bytes(offset) + [0, 0] }
        let parts: [[UInt8]] = [header(times: 0), types, header(times: 1), bytes(time), [1], types]
        return Array(parts.joined()) + "\n\(rule)\n".utf8
    }

    private func offset(of zone: TimeZoneRules, at time: Int64) -> Int {
        Int(zone.changes.last { $0.time <= time }?.offset ?? zone.offset)
    }

    @Test func everyZoneOfFoundationsTableHasFoundationsOffsets() throws {
        for name in TimeZone.knownTimeZoneIdentifiers {
            let reference: TimeZone = try #require(TimeZone(identifier: name))
            let zone: TimeZoneRules = try #require(TimeZoneRules(reference, name: name), "\(name)")
            for time in Self.days {
                let expected: Int = reference.secondsFromGMT(for: Date(timeIntervalSince1970: Double(time)))
                #expect(offset(of: zone, at: time) == expected, "\(name)")
            }
        }
    }

    @Test(.enabled(if: ZoneFolder(newerThan: "") != nil, "install tzdata"))
    func everyZoneOfTheMachinesTableHasTheOffsetsOfTheCLibrary() async {
        // That library has one zone for a whole process, so this runs in a process of its own.
        await #expect(processExitsWith: .success) { try ZoneFileTests().compareWithTheCLibrary() }
    }

    fileprivate func compareWithTheCLibrary() throws {
        let table: ZoneFolder = try #require(ZoneFolder(newerThan: ""))
        let zones: [TimeZoneRules] = TimeZone.knownTimeZoneIdentifiers.compactMap(table.zone)
        // Some systems leave former names out.
        try #require(zones.count > 400)
        for zone in zones {
            setenv("TZ", ":\(zone.name)", 1)
            tzset()
            for time in Self.days + zone.changes.flatMap({ [$0.time - 1, $0.time] }) {
                var (seconds, local) = (time_t(time), tm())
                localtime_r(&seconds, &local)
                let expected: Int = local.tm_gmtoff
                try #require(offset(of: zone, at: time) == expected, "\(zone.name) at \(time)")
            }
        }
    }

    @Test func everyNameIsFoundInTheNewerTable() throws {
        let table: ZoneFolder? = ZoneFolder(newerThan: TimeZone.timeZoneDataVersion)
        #expect(
            TimeZoneRules.tableVersion == max(ZoneFolder(newerThan: "")?.version ?? "", TimeZone.timeZoneDataVersion))
        for name in TimeZone.knownTimeZoneIdentifiers {
            let zone: TimeZoneRules = try #require(TimeZoneRules.named(name), "\(name)")
            if name.contains("/"), let own: TimeZoneRules = table?.zone(name) { #expect(zone == own, "\(name)") }
        }
    }

    @Test func onlyANewerTableCounts() throws {
        let folder: URL = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        try FileManager.default.createDirectory(
            at: folder.appending(path: "America"), withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try Data(file(changingAt: Self.march2026, then: "MST7")).write(to: folder.appending(path: "America/Vancouver"))
        #expect(ZoneFolder(at: folder.path, newerThan: "2025b") == nil)
        try Data("# version 2026f\n".utf8).write(to: folder.appending(path: "tzdata.zi"))
        #expect(ZoneFolder(at: folder.path, newerThan: "2027a") == nil)
        let table: ZoneFolder = try #require(ZoneFolder(at: folder.path, newerThan: "2025b"))
        let zone: TimeZoneRules = try #require(table.zone("America/Vancouver"))
        #expect(zone.offset == -28_800 && zone.changes == [.init(time: Self.march2026, offset: -25_200)])
        for name in ["America/../America/Vancouver", "America//Vancouver", "America", "America/Nowhere"] {
            #expect(table.zone(name) == nil)
        }
    }

    @Test(arguments: [
        ("Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"), ("Europe/Dublin", "IST-1GMT0,M10.5.0,M3.5.0/1"),
        ("America/Nuuk", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0"), ("Asia/Jerusalem", "IST-2IDT,M3.4.4/26,M10.5.0"),
        ("Australia/Lord_Howe", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"),
    ])
    func yearlyChangesAgreeWithFoundation(name: String, rule: String) throws {
        let zone: TimeZoneRules = try #require(ZoneFile(file(changingAt: 0, then: rule))?.rules(name: name))
        let reference: TimeZone = try #require(TimeZone(identifier: name))
        func offsets(after seconds: Int64) -> [Int32] {
            zone.changes.map {
                Int32(reference.secondsFromGMT(for: Date(timeIntervalSince1970: Double($0.time + seconds))))
            }
        }
        #expect(zone.changes.count == 2 * 74 && offsets(after: 0) == zone.changes.map(\.offset))
        #expect(offsets(after: -1) == [zone.offset] + zone.changes.dropLast().map(\.offset))
    }

    @Test func damagedFilesAreRefused() {
        let whole: [UInt8] = file(changingAt: 0, then: "")
        for count in 0..<whole.count - 2 { #expect(ZoneFile(Array(whole.prefix(count))) == nil) }
        for rule in ["A1B,M13.1.0,M1.1.0", "A,M3.1.0,M4.1.0", "A1B,M3.1.0/99999999999,M4.1.0", "A1B,M3.1.0"] {
            #expect(ZoneFile(file(changingAt: 0, then: rule)) == nil)
        }
    }
}
