import Foundation
import MillraceAdminAPI
import Testing

@testable import millrace

/// The columns `until`, `then` and `thenNewWindow` of `key load`.
struct PlanEndColumnTests {
    private func json(_ text: String, dates: EndColumns.DateOrder? = nil) throws -> [String] {
        try KeyTable(text, dates: dates).rows.map { KeyTerm.json($0.actions) }
    }

    @Test(arguments: [
        ("2027-02-01 09:30:00+00", "2027-02-01T09:30:00Z"), ("2027-02-01 09:30:07.123456-08", "2027-02-01T17:30:07Z"),
        ("2027-02-01 09:30:00+05:30", "2027-02-01T04:00:00Z"), ("2027-02-01T09:30:00Z", "2027-02-01T09:30:00Z"),
        ("2027-02-01 09:30:00 UTC", "2027-02-01T09:30:00Z"), ("2027-02-01 09:30:00 -0330", "2027-02-01T13:00:00Z"),
        ("2027-02-01", "2027-02-01"), ("01.02.2027", "2027-02-01"), ("1-Feb-27", "2027-02-01"), ("46419", "2027-02-01"),
        ("13/2/2027", "2027-02-13"), ("2/13/27", "2027-02-13"), ("2/2/2027", "2027-02-02"), ("14d", "14d"),
        ("windowEnd", "windowEnd"),
    ])
    func anEndMeansOneTime(text: String, end: String) throws {
        let table = try KeyTable("key,until,then\na,\(text),Free")
        #expect(table.rows.map { KeyTerm.json($0.actions) } == [#"{"until":"\#(end)","then":"free"}"#])
        #expect(table.columns.ends?.timesWithoutZone.count == 0)
        #expect(table.hasRelativeEnds == !end.hasPrefix("2027"))
    }

    @Test(arguments: ["2027-02-13 18:00:00", "2/13/27 6:00 PM", "13.02.2027 18:00", "46431.75"])
    func aTimeWithoutAZoneIsUTCWithAWarning(text: String) throws {
        let table = try KeyTable("key,until\na,\(text)")
        #expect(table.rows.map { KeyTerm.json($0.actions) } == [#"{"until":"2027-02-13T18:00:00Z"}"#])
        #expect(table.columns.ends?.timesWithoutZone.first?.line == 2)
    }

    @Test func aDateWithTwoMeaningsNeedsItsOrder() throws {
        let text = "key,until\na,2/1/2027"
        let fault = #expect(throws: CSVReader.Fault.self) { try json(text) }
        #expect(fault?.message.contains("--date-order") == true)
        #expect(try json(text, dates: .dayFirst) == [#"{"until":"2027-01-02"}"#])
        #expect(try json(text, dates: .monthFirst) == [#"{"until":"2027-02-01"}"#])
        #expect(throws: CSVReader.Fault.self) { try json("key,until\na,13/1/2027", dates: .monthFirst) }
    }

    @Test(arguments: ["", "none", "infinity", "NULL", #"\N"#]) func noEndRemovesOne(text: String) throws {
        #expect(try json("key,plan,until,then\na,pro,\(text),") == [#"{"plan":"pro","until":null}"#])
    }

    @Test func aNewWindowFollowsItsEnd() throws {
        let rows: [String] = try json("Key;then_new_window;Until\na;t;14d\nb;FALSE;14d\nc;f;\nd;;14d")
        #expect(
            rows == [
                #"{"until":"14d","thenNewWindow":true}"#, #"{"until":"14d","thenNewWindow":false}"#, #"{"until":null}"#,
                #"{"until":"14d"}"#,
            ])
    }

    @Test(arguments: [
        ("key,plan,then\na,pro,free", 1), ("key,until,then\na,,free", 2), ("key,until,thenNewWindow\na,,true", 2),
        ("key,until,thenNewWindow\na,1d,maybe", 2), ("key,until\na,14", 2), ("key,until\na,2027-02-30", 2),
        ("key,until\na,2027-02-01 09:30:00 CET", 2), ("key,until\na,1d\na,2d", 3),
        ("key,until,thenNewWindow\na,1d,t\na,1d,f", 3),
    ])
    func aMistakeNamesItsLine(text: String, line: Int) {
        let fault = #expect(throws: CSVReader.Fault.self) { try KeyTable(text) }
        #expect(fault?.line == line)
    }

    @Test func theColumnWithTheEndsMayHaveAnyName() throws {
        let text = "until,key,plan,start,end,limit\nx,a,pro,,2027-02-01,"
        let table = try KeyTable(text, untilColumn: "End")
        #expect(table.rows.map { KeyTerm.json($0.actions) } == [#"{"plan":"pro","until":"2027-02-01"}"#])
        #expect(table.columns.others == ["until", "start", "limit"])
        let fault = #expect(throws: CSVReader.Fault.self) { try KeyTable(text, untilColumn: "expires") }
        #expect(fault?.message.contains("no column 'expires'") == true)
    }

    @Test func aKeyWhosePlanHasEndedGetsTheNextOne() throws {
        func rows(afterHours hours: Double) throws -> [String] {
            var table = try KeyTable(
                "key,plan,credits,until,then,thenNewWindow\na,pro,5,1970-01-02,free,t\nb,pro,,1970-01-02T06:00:00Z,,")
            let count: Int = table.passEnds(by: Date(timeIntervalSince1970: 3_600 * hours)).count
            let ended: [KeyTable.Row] = table.rows.filter { $0.end == nil }
            #expect(count == ended.count)
            return ended.map { KeyTerm.json($0.actions) }
        }
        #expect(try rows(afterHours: 29).isEmpty && rows(afterHours: 30) == [#"{"plan":null}"#])
        #expect(try rows(afterHours: 36) == [#"{"plan":"free","credits":5}"#, #"{"plan":null}"#])
    }

    @Test func anOwnQuotaHasEndedWithItsPlan() throws {
        var table = try KeyTable(
            "key,plan,quota,until,then\na,pro,5/month,1970-01-02,free\nb,pro,5/month,1970-01-02,pro")
        _ = table.passEnds(by: Date(timeIntervalSince1970: 3 * 86_400))
        #expect(
            table.rows.map { KeyTerm.json($0.actions) } == [
                #"{"plan":"free","quota":null}"#, #"{"plan":"pro","quota":["5/month"]}"#,
            ])
    }

    @Test func unknownPlansAreFoundBeforeAnythingIsStored() throws {
        let table = try KeyTable("key,until,then\na,1970-01-02,free\nb,1970-01-02T06:00:00Z,gold")
        let plans: [PlanList.Entry] = [.init(name: "free", periods: ["month"])]
        #expect(table.rows.map { KeyTerm.fault(of: $0.actions, under: plans)?.contains("'gold'") } == [nil, true])
    }
}
