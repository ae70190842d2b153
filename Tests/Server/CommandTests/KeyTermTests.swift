import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import Testing

@testable import millrace

/// Terms and usage in tables.
struct KeyTermTests {
    @Test(arguments: ["key,quota,until\na,5/month,2d", "key,plan,quota,until\na,pro,5/month,2d"])
    func anOwnQuotaCanHaveAnEnd(text: String) throws {
        let plans: [PlanList.Entry] = [.init(name: "pro", periods: ["month"])]
        #expect(try KeyTerm.fault(of: KeyTable(text).rows[0].actions, under: plans) == nil)
    }

    @Test func theDaysOfAnExportAreLoadedIfTheRuleCountsThem() {
        let (day, plans): ([KeyRequest.Action], [PlanList.Entry]) = (
            [.used(3, per: .calendar(.day))], [PlanList.Entry(name: nil, periods: ["month"])]
        )
        #expect(
            KeyTerm.fault(of: day, under: plans) != nil && KeyTerm.fault(of: day, under: plans, usageBy: "day") == nil)
    }

    @Test func anExportComesBackOnlyWhileItsWindowsAreOpen() throws {
        let rows: [UsageRow] = [("day", "02", 3), ("month", "31", 40)].map {
            UsageRow(key: "a", per: $0, start: "1970-01-01T00:00:00Z", end: "1970-01-\($1)T00:00:00Z", used: $2)
        }
        let export: String = UsageRow.heading + "\n" + rows.map { $0.line(.csv) }.joined()
        let table = try KeyTable(export, now: Date(timeIntervalSince1970: 86_399))
        #expect(
            table.rows.map { KeyTerm.json($0.actions) } == [
                #"{"plan":null,"used":{"day":3,"month":40},"fromCredits":{"day":0,"month":0},"#
                    + #""overage":{"day":0,"month":0}}"#
            ])
        let late = #expect(throws: CSVReader.Fault.self) {
            try KeyTable(export, now: Date(timeIntervalSince1970: 86_400))
        }
        #expect(late?.line == 2 && late?.message.contains("has ended") == true)
    }

    @Test(arguments: ["key,used\na,1\na,2", "key,used\na,1/day\na,2/day", "key,used\na,1\na,2/day"])
    func rowsOfOneKeyMustAgree(text: String) {
        let fault = #expect(throws: CSVReader.Fault.self) { try KeyTable(text) }
        #expect(fault?.line == 3)
    }

    @Test func theOptionsOfAnExportAreChecked() throws {
        #expect(try UsageCommand.parse(["api", "--per", "all"]).per == "all")
        #expect(throws: (any Error).self) { try UsageCommand.parse(["api", "--per", "mnth"]) }
        #expect(throws: (any Error).self) { try UsageCommand.parse(["api", "--bom", "--json"]) }
    }

    @Test func tokensInRepeatedRowsAreNoticed() throws {
        for (text, count): (String, Int) in [
            ("key,used\na,1\na,1\na,1", 2), ("key,credits\na,500\na,500", 1), ("key,used\na,0\na,0", 0),
            ("key,used,credits\na,1/day,5\na,1/month,5", 0), ("key,plan\na,pro\na,pro", 0),
        ] { #expect(try KeyTable(text).repeatedRows.count == count, "\(text)") }
    }

    @Test func aColumnSetsCredits() throws {
        let table = try KeyTable("key,plan,Credits\na,pro,500.0\nb,pro,\nc,slide,\nc,slide,7\nd,slide,none")
        #expect(
            table.rows.map { Array($0.actions.dropFirst()) } == [
                [.setCredits(500)], [], [.setCredits(7)], [.setCredits(0)],
            ])
        let plans: [PlanList.Entry] = [.init(name: "slide", periods: []), .init(name: "pro", periods: ["day"])]
        #expect(table.rows.filter { KeyTerm.leaveCreditsIdle($0.actions, under: plans) }.map(\.line) == [4])
        #expect(KeyTerm.fault(of: [.setCredits(5)], under: [plans[0]])?.contains("omit the credits") == true)
    }

    @Test func columnsBecomeFields() throws {
        let table = try KeyTable(
            "Used;Key;start_day;Time Zone;quota\n3/day, 9/month;a;17,0;Asia/Tokyo;0 per month\n;b;;;")
        #expect(
            table.rows.map { KeyTerm.json($0.actions) } == [
                #"{"startDay":17,"timeZone":"Asia/Tokyo","quota":["0/month"],"used":{"day":3,"month":9}}"#,
                #"{"startDay":null,"timeZone":null,"quota":null}"#,
            ])
    }

    @Test(arguments: [
        ("used", "-1"), ("used", "1.000"), ("used", "1,234"), ("used", "1.2E+11"), ("used", "9223372036854775807"),
        ("quota", "50,000/month"), ("quota", "1/day,2/day"), ("startDay", "32"), ("credits", "-5"),
        ("credits", "5/month"), ("cap", "-1"), ("timeZone", "EST"),
    ])
    func aDoubtfulValueNamesItsPlace(column: String, value: String) throws {
        let fault: CSVReader.Fault = try #require(throws: CSVReader.Fault.self) {
            try KeyTable("key;\(column)\na;\(value)")
        }
        #expect(fault.line == 2 && fault.message.hasPrefix("column '\(column)': found '\(value)'"))
    }

    @Test(arguments: [
        (",,,5", true), ("pro,,,5", false), ("pro,,,5/day", true), ("pro,,9/day,5", true), (",17,,", false),
        (",,9/year,", false),
    ])
    func aRowMustFitItsRule(cells: String, fits: Bool) throws {
        let plans: [PlanList.Entry] = [
            .init(name: nil, periods: ["day"]), .init(name: "pro", periods: ["day", "week"]),
        ]
        let row: KeyTable.Row = try KeyTable("key,plan,startDay,quota,used\na," + cells).rows[0]
        #expect((KeyTerm.fault(of: row.actions, under: plans) == nil) == fits)
    }

    @Test(arguments: [
        ("=1+1", "'=1+1"), ("@a", "'@a"), ("'a", "''a"), (" +1", #""' +1""#), ("a;=\"", #""a;=""""#), ("007", "'007"),
        ("1e5", "'1e5"), ("123456789012", "'123456789012"), ("12345678901", "12345678901"), ("42", "42"),
        ("TRUE", "'TRUE"), ("MAR1", "'MAR1"),
        ("$5", "'$5"), ("(5)", "'(5)"), (".5", "'.5"), ("#N/A", "'#N/A"),
        ("1-Sept", "'1-Sept"), ("may", "may"), ("mark1", "mark1"), ("10.0.0.1", "10.0.0.1"),
        ("192.168.100.200", "'192.168.100.200"), ("192.168.100.20", "192.168.100.20"), ("1 234", #""'1 234""#),
        ("1,234,567.5", #""'1,234,567.5""#),
        ("a\r\n=1\u{1B}", #"a\x0d\x0a=1\x1b"#),
    ])
    func anExportedKeyIsTextAndComesBack(key: String, cell: String) throws {
        let line: String = UsageRow(key: key, per: "day", start: "", end: "", used: 3).line(.spreadsheet)
        #expect(line == cell + ",,day,,,3,0,,false,0\n")
        #expect(try KeyTable(UsageRow.heading + "\n" + line).rows.map(\.key) == [Array(key.utf8)])
    }

    @Test(arguments: [
        ("007", "007"), ("123456789012", "123456789012"), ("192.168.100.200", "192.168.100.200"), ("TRUE", "TRUE"),
        ("+4915112345", "+4915112345"), ("-100123", "-100123"), ("#a", "#a"), ("=1+1", "'=1+1"), ("-1+1", "'-1+1"),
        ("+A1", "'+A1"), ("@a", "'@a"), ("＝1", #""'＝1""#), ("\t=1", #"'\x09=1"#), ("'007", "''007"),
    ])
    func aDatabaseGetsApostrophesOnlyBeforeFormulas(key: String, cell: String) throws {
        let line: String = UsageRow(key: key, per: "day", start: "", end: "", used: 3).line(.csv)
        #expect(line == cell + ",,day,,,3,0,,false,0\n")
        #expect(try KeyTable(UsageRow.heading + "\n" + line).rows.map(\.key) == [Array(key.utf8)])
    }
}
