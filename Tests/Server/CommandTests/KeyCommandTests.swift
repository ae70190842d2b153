import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

@testable import millrace

/// What `millrace key` reads and prints.
@Suite struct KeyCommandTests {
    private func rows(_ text: String, keyColumn: String? = nil, planColumn: String? = nil) throws -> [String] {
        try KeyTable(TextFile(name: "f", text: text).text, keyColumn: keyColumn, planColumn: planColumn).rows.map {
            "\(String(decoding: $0.key, as: UTF8.self))=\($0.plan ?? "none")"
        }
    }

    @Test(arguments: [
        "ann,pro\nbob,", "key,plan\nann,pro\nbob,\n", "\u{FEFF}Key;Plan\r\nann;pro\r\nbob;\r\n;\r\n",
        "key,plan\nann,Pro\nbob,\nann,PRO", "sep=|\r\nann|pro\r\nbob|\r\n", "plan\tcustomer\rpro\tann\r\tbob\r",
        "\n ann , pro \n\nbob, \nann,pro\n",
        "\"name\",\"plan\",\"key\"\n\"Ann, \"\"A\"\"\nSmith\",\"pro\",\"ann\"\n,\"\",bob\n",
    ])
    func aTableIsReadAsProgramsSaveIt(text: String) throws { #expect(try rows(text) == ["ann=pro", "bob=none"]) }

    @Test func keysKeepTheirBytes() throws {
        #expect(try rows("a;b,pro\n\" x,\"\"\n\",pro\n5\",pro") == ["a;b=pro", " x,\"\n=pro", "5\"=pro"])
        #expect(try rows("\u{E9},a\ne\u{301},b").count == 2)
        #expect(try rows("n,id,tier\n1,ann,pro", keyColumn: "ID", planColumn: "tier") == ["ann=pro"])
        let table = try KeyTable("\"a\"\"\\\n\",pro\nb,")
        #expect(KeyTable.json(table.rows[...]) == #"{"keys":{"a\"\\\u000a":{"plan":"pro"},"b":{"plan":null}}}"#)
        #expect(KeyCommand.encoded([0x61, 0x2F, 0xE9, 9]) == "a%2F%E9%09")
        #expect(KeyCommand.path(rule: "r", plan: "a&") == "/v1/key?rule=r&plan=a%26")
    }

    @Test(arguments: ["4", "04", "4.0", "4.00", "\"4,0\"", "Apr"])
    func aStartMonthIsReadAsProgramsSaveIt(month: String) throws {
        let table = try KeyTable("key,startMonth\nann,\(month)\nbob,")
        #expect(table.rows.map(\.actions) == [[.startMonth(4)], [.startMonth(nil)]])
    }

    @Test(arguments: ["4.5", "13.0", "0.0", "4.000"])
    func otherNumbersAreNoStartMonth(month: String) {
        #expect(throws: CSVReader.Fault.self) { try KeyTable("key,startMonth\nann,\(month)") }
    }

    @Test(arguments: [
        ("ann\nbob", 1, "expected two columns"), ("a,b,c\n", 1, "expected two columns"),
        ("\"a\nb\",pro\r\nbob", 3, "expected 2 cells"), ("a,pro\n\"b,pro\n", 2, "never closed"),
        ("\"a\"b,pro", 1, "follows a closing quote"), ("a,pro\n,pro", 2, "a key must have"),
        ("a,pro\nb,pro\na,free", 3, "another plan in line 1"), ("Id,Price Tier\na,pro", 1, "--plan-column"),
        ("a,pro\nb,\u{1B}[2J", 2, #"'\u{1b}[2J' cannot be a plan"#),
        ((0...64).map { "\($0),p\($0)\n" }.joined(), 65, "at most 64"),
    ])
    func aMistakeNamesItsLine(text: String, line: Int, message: String) throws {
        let fault: CSVReader.Fault = try #require(throws: CSVReader.Fault.self) { try KeyTable(text) }
        #expect(fault.line == line && fault.message.contains(message), "\(fault)")
    }

    @Test func eachBatchFitsIntoARequest() throws {
        let short = try KeyTable((0...KeyTable.batchSize).map { "\($0),\n" }.joined())
        #expect(short.batches.map(\.count) == [KeyTable.batchSize, 1])
        let most: Int = KeyRequest.maximumKeyBytes / Rule.maximumKeyBytes
        let padding = String(repeating: "k", count: Rule.maximumKeyBytes - 6)
        let long = try KeyTable((100...100 + most).map { "\(padding)\($0),pro\n" }.joined())
        #expect(long.batches.map(\.count) == [most, 1])
    }

    @Test func aKeysStateIsWrittenForPeople() {
        var month: KeyStatus.Limit = .init(
            kind: .quota, limit: 1_000_000, used: 3, remaining: 999_997, resetAfterMs: 396_000_000)
        (month.per, month.resetsAt, month.previousUsed) = ("month", "2027-01-01T00:00:00Z", 12_005)
        var status = KeyStatus(limits: [
            .init(kind: .rate, limit: 10, used: 1, remaining: 9, resetAfterMs: 100), month,
        ])
        (status.plan, status.planStored, status.blockedUntil) = ("pro", true, "2026-12-27T10:59:30Z")
        // The answer's own time counts, however far this machine's clock is from it.
        #expect(
            KeyStatusText.lines(status, now: Date(timeIntervalSince1970: 30)) == [
                "  plan       pro, stored", "  blocked    until 2026-12-27 10:59:30 UTC (in 59m 30s)",
                "  rate       9 of 10 left, full in 1s",
                "  per month  999,997 of 1,000,000 left until 2027-01-01 00:00:00 UTC (in 4d 14h)",
                "             3 used, 12,005 in the window before",
            ])
    }

    @Test func aPrepaidKeyHasItsCreditsLeft() {
        var month: KeyStatus.Limit = .init(kind: .quota, limit: 300, used: 1, remaining: 299, resetAfterMs: 0)
        (month.per, month.credits, month.fromCredits) = ("month", 299, 1)
        let lines: [String] = KeyStatusText.lines(KeyStatus(limits: [month]), now: Date())
        #expect(lines[1].hasPrefix("  per month  299 of 300 left"), "\(lines)")
    }

    @Test(arguments: [(500, "50 of 500 used"), (nil, "50 used, without a limit")] as [(Int64?, String)])
    func overageIsShownBesideTheIncludedAmount(allowed: Int64?, text: String) {
        var month: KeyStatus.Limit = .init(
            kind: .quota, limit: 100 + (allowed ?? 0), used: 150, remaining: 0, resetAfterMs: 0)
        (month.per, month.overage, month.overageLimit) = ("month", 50, allowed)
        var status = KeyStatus(limits: [month])
        status.overage = 50
        #expect(KeyStatusText.lines(status, now: Date()).last == "  overage    " + text)
        #expect(KeyStatusText.lines(listing: [status])[0].hasSuffix("150 of 100 used per month; 50 overage"))
    }

    @Test func keysAndAuthorsStayText() {
        var change: KeyHistory.Change = .init(
            version: 1, atMs: 0, by: "\u{7}", rule: "api", key: "\u{1B}[2J", others: 1)
        (change.action, change.plan) = ("plan", "pro")
        #expect(
            KeyStatusText.lines(KeyHistory(changes: [change]), top: 20) == [
                #"  1970-01-01 00:00:00 UTC  \u{7}  '\u{1b}[2J' in api: plan pro stored, and 1 more change"#
            ])
    }

    @Test func noticesAndPlannedEndsStayText() {
        let notice = NoticeList.Entry(
            rule: "api", key: "\u{1B}[2J", per: "month", end: "2027-02-01T00:00:00Z", percent: 80,
            at: "2027-01-14T09:30:00Z", cursor: "")
        #expect(
            KeyStatusText.line(notice)
                == #"2027-01-14 09:30:00 UTC  '\u{1b}[2J' in api: 80 % of its quota per month, which lasts until "#
                + "2027-02-01 00:00:00 UTC")
        var status = KeyStatus(limits: [])
        (status.plan, status.until) = ("trial", "1970-01-15T00:00:00Z")
        let lines: [String] = KeyStatusText.lines(status, now: Date(timeIntervalSince1970: 0))
        #expect(lines[1].hasSuffix(" until 1970-01-15 00:00:00 UTC (in 14d), then no plan"), "\(lines)")
    }

    @Test func optionsBecomeTheFieldsOfAChange() throws {
        let options: String = "--until 2027-01-01T09:00:00+09:00 --then Free --start-day 20 --new-window"
        let change: PlanChange = try PlanChange.parse(options.split(separator: " ").map(String.init))
        #expect(
            try KeyTerm.json(change.actions())
                == #"{"newWindow":true,"startDay":20,"until":"2027-01-01T00:00:00Z","then":"free"}"#)
    }

    @Test(arguments: [
        ("key set a k --until soon", "a duration such as 14d"), ("key set a k --until none --then b", "add --until"),
        ("key set a k --then-same-window", "add --until"),
        ("key grant a k 5 --take-back", "add --lasting"), ("key list a --top 5", "add --sort"),
        ("key list a --sort used --top 0", "from 1 to"), ("usage a --since 2027-01", "such as 2027-01-01"),
        ("usage a --since 2027-01-01 --previous", "either"), ("usage a --key k --prefix k", "cannot be combined"),
    ])
    func mistakesInOptions(line: String, message: String) {
        let error: (any Error)? = #expect(throws: (any Error).self) {
            try Millrace.parseAsRoot(line.split(separator: " ").map(String.init))
        }
        #expect(error.map(Millrace.message(for:))?.contains(message) == true, "\(error as Any)")
    }

    @Test func aPlanIsRemovedOnlyOnRequest() throws {
        #expect(throws: (any Error).self) { try KeyCommand.StorePlan.parse(["api", "ann"]) }
        #expect(try KeyCommand.StorePlan.parse(["api", "ann", "--remove"]).remove)
        let stored: KeyCommand.StorePlan = try KeyCommand.StorePlan.parse(["api", "--", "-ann", "pro"])
        #expect(stored.subject.key == "-ann" && stored.name == "pro")
    }
}
