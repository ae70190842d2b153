import Foundation
import MillraceAdminAPI
import Testing

@testable import millrace

/// Lines of the journal, notices and reserved tokens, as the commands print them.
struct JournalTextTests {
    private func page(_ line: String) throws -> JournalOutput {
        try JournalOutput(Data(#"{"lines":[\#(line)],"next":"c1"}"#.utf8))
    }

    private func cells(_ page: JournalOutput) throws -> [String] {
        var reader = CSVReader(String(decoding: page.csv, as: UTF8.self), headings: [])
        return try (reader.next() ?? []).map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func aCallersTextStaysText() throws {
        let page: JournalOutput = try page(
            #"""
            {"cursor":"c1","number":7,"at":"2027-01-14T09:30:00.123456Z","kind":"undo","rule":"api","key":"=1+1",
             "id":"a\u001b[2J\n,\\xff","labels":{"b":"\#u{202E}\"","a":"\u0007"},"window":"2027-01-01T00:00:00Z",
             "tokens":-30,"usedAfter":0,"credits":20,"creditsAfter":480,"plan":"pro","overage":-10,"fromCredits":-20,
             "limit":null}
            """#)
        #expect(
            try cells(page) == [
                "c1", "7", "2027-01-14T09:30:00.123456Z", "undo", "api", "'=1+1", #"a\x1b[2J\x0a,\xff"#,
                #"{"a":"\u0007","b":"\u202e\""}"#, "", "2027-01-01T00:00:00Z", "-30", "0", "20", "480", "", "", "pro",
                "-10", "-20", "",
            ])
        #expect(try cells(page).count == JournalOutput.heading.split(separator: ",").count)
        #expect(try [JSONDecoder().decode(JournalList.Line.self, from: page.json)] == page.list.lines)
        #expect(page.json.dropLast().allSatisfy { (0x20..<0x7F).contains($0) })
    }

    @Test func labelsThatOnlyLookAlikeAreBothPrinted() throws {
        let labels: String = "{\"cafe\u{301}\":\"1\",\"caf\u{E9}\":\"2\"}"
        let line: String = #"{"at":"","cursor":"c1","key":"007","kind":"call","labels":\#(labels),"number":7}"#
        #expect(try page(line).json == Data((line + "\n").utf8))
        #expect(try Array(cells(page(line))[7].utf8) == Array(labels.utf8) && cells(page(line))[5] == "007")
    }

    @Test(arguments: [(1_000, "at most 1,000 credits left"), (0, "out of credits")] as [(Int64, String)])
    func aNoticeOfCreditsNamesItsLevel(level: Int64, text: String) {
        let notice = NoticeList.Entry(
            rule: "api", key: "ann", per: "month", end: "", percent: nil, credits: level, at: "2027-01-14T09:30:00Z",
            cursor: "")
        #expect(KeyStatusText.line(notice) == "2027-01-14 09:30:00 UTC  'ann' in api: " + text)
    }

    @Test func aKeyShowsWhatIsReservedAndItsNewWindow() {
        var limit = KeyStatus.Limit(kind: .quota, limit: 9_000, used: 8_020, remaining: 980, resetAfterMs: 0)
        (limit.fromCredits, limit.reserved) = (20, 8_000)
        var status = KeyStatus(limits: [limit])
        (status.until, status.then, status.thenNewWindow) = ("2027-02-01T00:00:00Z", "pro", true)
        let text: String = KeyStatusText.lines(status, now: Date()).joined(separator: "\n")
        #expect(
            text.contains("8,020 used (20 from credits, 8,000 reserved)") && text.contains("then pro in a new window"))
        #expect(KeyWarnings.plannedEnd(of: status) == "--until 2027-02-01T00:00:00Z --then pro")
        status.thenNewWindow = nil
        #expect(KeyWarnings.plannedEnd(of: status) == "--until 2027-02-01T00:00:00Z --then pro --then-same-window")
    }
}
