import Foundation
import MillraceServer

/// A connection that sends billed calls to a node: each in a request of its own, or several in a batch.
final class MillraceCaller: CallerLoad.Caller {
    /// What a call asks for.
    enum Work: Sendable {
        case call, reservation, team, credits, overage

        /// The tokens that a call bills. A reservation holds two, and commits one.
        var tokens: Int { self == .team ? 2 : 1 }

        /// The call's fields in JSON.
        fileprivate func fields(key: String) -> String {
            switch self {
            case .call: #""rule":"billed","key":"\#(key)""#
            case .reservation: #""do":"reserve","rule":"billed","key":"\#(key)","cost":2"#
            case .team: #""permits":[{"rule":"billed","key":"\#(key)"},{"rule":"billed","key":"team~~~~"}]"#
            case .credits: #""rule":"prepaid","key":"\#(key)""#
            case .overage: #""rule":"metered","key":"\#(key)""#
            }
        }
    }

    private let work: Work
    private let depth: Int
    private var form: RequestForm
    private var answer: AnswerBytes = AnswerBytes()
    private let connection: LatencyProbe

    init(port: Int, _ work: Work, key: String, depth: Int) throws {
        (self.work, self.depth) = (work, depth)
        form = MillraceCaller.form(work, key: key, depth: depth)
        connection = try LatencyProbe(port: port, patience: 60)
    }

    static func form(_ work: Work, key: String, depth: Int) -> RequestForm {
        form(fields: work.fields(key: key), depth: depth)
    }

    /// Calls with these fields in JSON, each with an idempotency key and an attempt.
    static func form(fields: String, depth: Int) -> RequestForm {
        let attempt: String = String(repeating: "~", count: 16)
        guard depth > 1 else {
            let head: String = "Idempotency-Key: \(RequestForm.id)\r\nMillrace-Attempt: \(attempt)\r\n"
            return RequestForm(post("acquire", head: head, body: "{\(fields)}"))
        }
        let call: String = #"{\#(fields),"idempotencyKey":"\#(RequestForm.id)","attempt":"\#(attempt)"}"#
        return RequestForm(batch(Array(repeating: call, count: depth)))
    }

    func call() throws {
        form.draw()
        try send(form.bytes)
        guard work == .reservation else { return }
        let commits: [String] = answer.values(after: #""id":""#, upTo: "\"").map {
            #"{"do":"commit","id":"\#($0)","actual":1,"idempotencyKey":"commit-\#($0)"}"#
        }
        try send(MillraceCaller.batch(commits))
    }

    /// Sends a request with `depth` calls. It repeats them until all have passed, as after an election's 503.
    func send(_ request: [UInt8]) throws {
        for _ in 0..<100 {
            try connection.write(request)
            try answer.read(1, .http, from: connection)
            let passed: Int = answer.places(after: depth > 1 ? #""status":200"# : "HTTP/1.1 200").count
            if passed == depth { return }
            Thread.sleep(forTimeInterval: 0.1)
        }
        let details: [String] = answer.values(after: #""detail":""#, upTo: "\"")
        throw StartFailure(.failed, "Millrace has not admitted a call: \(details.first ?? answer.text)")
    }

    static func batch(_ calls: [String]) -> [UInt8] {
        post("batch", head: "", body: #"{"calls":[\#(calls.joined(separator: ","))]}"#)
    }

    static func post(_ path: String, head: String, body: String) -> [UInt8] {
        let start: String = "POST /v1/\(path) HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        return Array("\(start)\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
    }
}
