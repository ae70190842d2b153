import MillraceConnections
import NIOCore
import Synchronization
import Testing

@Suite struct RejectedCallsTests {
    @Test func aFloodIsCountedWholeAndReportedOnceInAPause() {
        let now = Mutex(NIODeadline.uptimeNanoseconds(1))
        let reports = Mutex<[String]>([])
        let calls = RejectedCalls(now: { now.withLock { $0 } }) { report in
            reports.withLock { $0.append("\(report.port) \(report.call.error) \(report.count)") }
        }
        func add(_ error: String, _ reason: RejectedCalls.Reason = .unknownRule, at port: RejectedCalls.Port = .http) {
            calls.add(reason, at: port, .init(error: error, token: nil, address: nil))
        }
        for i in 0..<1_000 { add("flood-\(i)") }
        add("other-port", at: .resp)
        add("other-reason", .accessToken)
        now.withLock { $0 = $0 + RejectedCalls.pause - .nanoseconds(1) }
        add("early")
        now.withLock { $0 = $0 + .nanoseconds(1) }
        add("due")
        #expect(
            reports.withLock { $0 } == ["http flood-0 1", "resp other-port 1", "http other-reason 1", "http due 1001"])
        #expect(RejectedCalls.Reason.allCases.map(calls.count) == [1_003, 1, 0])
    }

    @Test func oneTeamsFloodHidesNoOthersMistake() {
        let reported = Mutex<[String?]>([])
        let calls = RejectedCalls(now: { .uptimeNanoseconds(1) }) { report in
            reported.withLock { $0.append(report.call.token) }
        }
        for team in ["search", "search", "payments", "search"] {
            calls.add(.unknownRule, at: .http, .init(error: "", token: team, address: nil))
        }
        #expect(reported.withLock { $0 } == ["search", "payments"] && calls.count(of: .unknownRule) == 4)
    }

    @Test func aCallersTextCannotForgeALineOrFillTheLog() {
        #expect(RejectedCalls.Call(error: "a\n\u{1b}ü", token: nil, address: nil).error == "a????")
        #expect(
            RejectedCalls.Call(error: String(repeating: "x", count: 301), token: nil, address: nil).error.count == 300)
    }
}
