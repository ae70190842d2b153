import Foundation
import Testing

@testable import millrace

/// What a command makes of a node's errors.
struct AdviceTests {
    @Test(arguments: [
        ("GET /v1/rules lists the rules; PUT /v1/rules/{name} adds one", "'millrace rules apply' adds one"),
        ("use a version from GET /v1/history", "from 'millrace rules history'"),
        ("check with GET /v1/members whether it happened; send it again if not", "run the command again if not"),
        ("look at GET /v1/keys/history before you repeat a grant", "'millrace key history'"),
        ("send it again with the same 'Idempotency-Key', at any node", "the same --id"),
        (#"send JSON such as {"tokens":500}"#, "correct the value"),
    ])
    func aRemedyNamesACommand(remedy: String, expected: String) {
        let text: String = Problem(remedy: remedy).explanation.joined()
        #expect(text.contains(expected) && !text.contains("/v1/"), "\(text)")
    }

    @Test func aRefusedExportNamesTheOptions() {
        #expect(
            Problem(remedy: "add 'per'", periods: ["day", "month"]).explanation
                == ["add --per day, or --per month, or --per all"])
        #expect(
            Problem(remedy: "add 'partial'", missingUntil: "2027-01-01T00:00:00Z").explanation
                == ["use --since 2027-01-01T00:00:00Z or later; --partial prints what is kept"])
    }

    @Test func aDetailNamesAnOption() {
        #expect(Problem(detail: "the parameter 'top' is '0'").explanation == ["--top is '0'"])
        #expect(Problem(detail: "body, byte 10: too large").explanation == ["too large"])
    }
}
