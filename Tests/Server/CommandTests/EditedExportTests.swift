import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

@testable import millrace

/// Exports that a person or a spreadsheet has changed, loaded on 4 January 2027.
struct EditedExportTests {
    private func table(_ text: String) throws -> KeyTable {
        try KeyTable(text, now: Date("2027-01-04T12:00:00Z", strategy: .iso8601))
    }

    private func table(from start: String, to end: String) throws -> KeyTable {
        try table("key;per;start;end;used\na;month;\(start);\(end);5")
    }

    private func status(endingAt end: String, per: String = "month", used: Int64 = 5) -> KeyStatus {
        var limit = KeyStatus.Limit(kind: .quota, limit: 9, used: used, remaining: 9 - used, resetAfterMs: 1)
        (limit.per, limit.resetsAt) = (per, end)
        return KeyStatus(limits: [limit])
    }

    @Test(arguments: [
        "note,key,plan,per,end,used\nx,'007,'1.5,month,2027-02-01T00:00:00Z,56",
        "Used;Per;Plan;Key\n56,0;month;'1.5;'007", "key,plan,per,used,From Credits\n'007,1.5,month,56.0,",
        "key,plan,per,used\n007,1.5,month,56/month",
    ])
    func columnsMayChange(text: String) throws {
        let json: String = KeyTable.json(try table(text).rows[...])
        #expect(json == #"{"keys":{"007":{"plan":"1.5","used":{"month":56}}}}"#)
    }

    @Test func aRowKeepsWhatHasPaidForIt() throws {
        let table: KeyTable = try table("key,per,overage,used,From Credits,limit\na,month,2,14,3.0,9\nb,,,12,3,9")
        #expect(
            table.rows.map { KeyTerm.json($0.actions) } == [
                #"{"used":{"month":14},"fromCredits":{"month":3},"overage":{"month":2}}"#,
                #"{"used":12,"fromCredits":3}"#,
            ])
        #expect(table.columns.others.isEmpty)
    }

    @Test(arguments: [("10,6,5", "more than 10"), ("10,-1,0", "found '-1'"), ("2000,0,1.000", "without separators")])
    func payersThatCannotBeRightAreRefused(cells: String, message: String) throws {
        let fault: CSVReader.Fault = try #require(throws: CSVReader.Fault.self) {
            try table("key,used,fromCredits,overage\na," + cells)
        }
        #expect(fault.line == 2 && fault.message.contains(message), "\(fault)")
    }

    @Test(arguments: [
        ("key,plan\na,new", true), ("key,plan\na,", true), ("key,plan\na,pro", false), ("key,cap\na,5", false),
        ("key,plan,quota\na,new,5/month", false), ("key,plan,quota\na,new,", false),
    ])
    func aRowThatDropsAnOwnQuotaIsFound(text: String, drops: Bool) throws {
        var status = KeyStatus(limits: [])
        status.plan = "pro"
        status.quota = ["5000/month"]
        let row: KeyTable.Row = try table(text).rows[0]
        #expect(!row.dropsOwnQuota(of: status))
        status.planStored = true
        #expect(row.dropsOwnQuota(of: status) == drops)
    }

    @Test func onlyAnExportsApostropheIsRemoved() throws {
        let table: KeyTable = try table("key,plan\n'007,a\n'tis,a\n''1,a\na\\x41,a")
        #expect(table.rows.map { String(decoding: $0.key, as: UTF8.self) } == ["007", "'tis", "'1", #"a\x41"#])
        #expect(table.columns.escapedKeys.count == 3)
    }

    @Test(arguments: [
        ("2027-01-01 00:00:00", "2027-02-01 00:00:00"), ("1/1/2027 0:00", "2/1/2027 0:00"),
        ("01/01/2027", "01/02/2027"), ("01.01.27 00:00", "01.02.27 00:00"), ("1/1/27 12:00 AM", "2/1/27 12:00 AM"),
        ("1-Jan-27", "1-Feb-27"), ("", "Monday, February 1, 2027"), ("46388", "46419"), ("", "2027/2/1"),
        ("", "2027-02-01T09:00:00+09:00"), ("", "2027-01-31T20:30:00.000-03:30"), ("", "2027-02-01T00:00:00.000Z"),
    ])
    func anOpenWindowHasItsEndInAnyFormat(start: String, end: String) throws {
        let ends: [String?] = try table(from: start, to: end).rows[0].windows.map { $0.end?.time.ISO8601Format() }
        #expect(ends == ["2027-02-01T00:00:00Z"])
    }

    @Test(arguments: [
        ("", "2027-01-01 00:00:00", "has ended"), ("12/1/2026 0:00", "1/1/2027 0:00", "has ended"),
        ("02/12/2026", "02/01/2027", "has ended"), ("", "31.12.2026 15:00", "has ended"), ("", "46388", "has ended"),
        ("", "12/1/2026", "has ended"), ("", "2/1/2027", "only one meaning"), ("", "########", "found '########'"),
        ("", "26-12-31", "a current window"), ("", "31.02.2027", "a current window"), ("", "1e999", "a current window"),
    ])
    func anEndedOrDoubtfulWindowIsRefused(start: String, end: String, message: String) throws {
        let fault: CSVReader.Fault = try #require(throws: CSVReader.Fault.self) { try table(from: start, to: end) }
        #expect(fault.line == 2 && fault.message.contains(message), "\(fault)")
    }

    @Test func onlyUsageNeedsAnOpenWindow() throws {
        #expect(try table("key,plan,per,end\na,pro,month,2026-01-01T00:00:00Z").rows.map(\.plan) == ["pro"])
        #expect(try table("key,start,end,used\na,2020-01-01,never,5").rows[0].actions == [.used(5, per: nil)])
        #expect(try table("key,per,used,final\na,month,5,FALSE").columns.lacksEnds)
        #expect(throws: CSVReader.Fault.self) { try table("key,per,used,final\na,month,5,TRUE") }
    }

    @Test(arguments: [
        ("2027-01-16T15:00:00Z", "2027-02-01T00:00:00Z", 1), ("2027-01-16T15:00:00Z", "2027-01-16T15:00:00Z", 0),
        ("16.01.2027", "2027-01-16T15:00:00Z", 0), ("16.01.2027 00:00", "2027-01-16T15:00:00Z", 1),
    ])
    func anotherEndIsNoticed(exported: String, actual: String, warnings: Int) throws {
        var check = WindowCheck(isStored: true)
        check.judge(try table(from: "", to: exported).rows[0], status(endingAt: actual))
        #expect(check.warnings.map(\.count) == [0, warnings])
    }

    @Test(arguments: [
        ("17,", "2027-02-01T00:00:00Z", true), ("17,", "2027-01-16T15:00:00Z", false),
        ("31,", "2027-02-28T08:00:00Z", false), ("17,Asia/Tokyo", "2027-01-17T00:00:00Z", true),
        ("17,Asia/Tokyo", "2027-01-16T15:00:00Z", false), (",Asia/Tokyo", "2027-02-01T00:00:00Z", true),
        (",Asia/Tokyo", "2027-01-09T15:00:00Z", false),
    ])
    func aWindowThatKeepsItsEndIsNoticed(cells: String, end: String, isKept: Bool) throws {
        let row: KeyTable.Row = try table("key,startDay,timeZone\na," + cells).rows[0]
        #expect((WindowCheck.keptEnd(despite: row.actions, of: status(endingAt: end)) != nil) == isKept)
        var dryRun = WindowCheck(isStored: false)
        dryRun.judge(row, status(endingAt: end, used: 0))
        #expect(dryRun.warnings.map(\.count) == [0, 0])
    }
}
