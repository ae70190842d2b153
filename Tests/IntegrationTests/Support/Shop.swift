import Foundation
import TestSupport
import Testing

/// A small business that sells calls over HTTP. It keeps its own count, and expects each answer from that.
final class Shop {
    /// `calls` counts the calls of all customers together.
    static let rules: String = """
        {"rules":[
          {"name":"api","rate":"100000/s","quota":"100/month","usageBy":"day","journal":"month",
           "notifyAt":["80%","100%","150%"],
           "plans":{"free":{},"trial":{"quota":"300/month"},"pro":{"quota":"1000/month"},
                    "metered":{"quota":"200/month","overage":300},"staff":{"unlimited":true}}},
          {"name":"calls","quota":"1000000/year","journal":"year"}]}
        """

    var customers: [String: ShopCustomer] = [:]
    /// For each customer, the end of the period and the percentage of each notice that the shop has read.
    private(set) var mails: [String: [String]] = [:]
    /// The idempotency key, the customer and the cost of each call that was served.
    private(set) var calls: [(id: String, name: String, cost: Int)] = []
    private(set) var refused: Int = 0
    private(set) var refunds: Int = 0
    private let ports: [Int]
    private var requests: Int = 0
    private var cursor: String?
    /// The streams that are open, with what they will have used.
    private var streams: [(name: String, id: String, held: Int, cost: Int)] = []

    var served: Int { calls.count }

    init(ports: [Int]) { self.ports = ports }

    func signUp(_ name: String, plan: String, appetite: Int) throws {
        try send("PUT /v1/rules/api/keys/\(name)", #"{"plan":"\#(plan)"}"#)
        customers[name] = ShopCustomer(name, plan: plan, appetite: appetite)
    }

    /// Each customer makes three calls. Every seventh call that is served fails, and is refunded.
    func work(on day: String) throws {
        for name in customers.keys.sorted() where !customers[name]!.isSilent {
            for number in 0..<3 {
                let cost: Int = customers[name]!.appetite + (served + number) % 3
                let id: String = "request-\(requests + 1)"
                guard try serve(name, cost: cost, reserving: number == 1) else {
                    customers[name]!.refuse(cost + (number == 1 ? 5 : 0), on: day)
                    refused += 1
                    continue
                }
                customers[name]!.use(cost, on: day)
                calls.append((id, name, cost))
                guard served.isMultiple(of: 7) else { continue }
                let answer: HTTPAnswer = try send(
                    "POST /v1/refund", #"{"rule":"api","key":"\#(name)","cost":\#(cost)}"#)
                try #require(answer.json["returned"] as? Int == cost, "\(name) on \(day): \(answer)")
                customers[name]!.refund(cost, on: day)
                refunds += 1
            }
        }
    }

    /// Reserves tokens for work that goes on until ``closeStreams(on:)``.
    func openStream(of name: String, holding held: Int, using cost: Int, on day: String) throws {
        try #require(customers[name]!.mayUse(held))
        streams.append((name, try reserve(held, for: name, using: cost, ttlMs: 3_600_000), held, cost))
        customers[name]!.openStream(holding: held, on: day)
    }

    func closeStreams(on day: String) throws {
        for stream in streams {
            let commit: HTTPAnswer = try send(
                "POST /v1/reserve/\(stream.id)/commit", #"{"actual":[\#(stream.cost),1]}"#)
            #expect(commit.json["returned"] as? [Int] == [stream.held - stream.cost, 1], "\(stream.name): \(commit)")
            customers[stream.name]!.closeStream(using: stream.cost, on: day)
        }
        streams = []
    }

    /// One worker dies with its reservation. Another commits only after its reservation has expired.
    func outlastReservations(of name: String, using cost: Int, on day: String) throws {
        try send("POST /v1/reserve", #"{"rule":"api","key":"\#(name)","cost":200,"ttlMs":1000}"#)
        let id: String = try reserve(200, for: name, using: cost, ttlMs: 1_000)
        try #require(
            try eventually(within: 60, every: 0.2) {
                try !send("GET /v1/rules/api/keys/\(name)").body.contains(#""reserved""#)
            })
        try send("POST /v1/reserve/\(id)/commit", #"{"actual":[\#(cost),1]}"#)
        customers[name]!.use(cost, on: day)
    }

    private func reserve(_ held: Int, for name: String, using cost: Int, ttlMs: Int) throws -> String {
        let fields: String = members(for: name, asking: held, calls: 2, using: cost)
        let answer: HTTPAnswer = try send("POST /v1/reserve", #"{\#(fields),"ttlMs":\#(ttlMs)}"#)
        calls.append(("request-\(requests)", name, cost))
        return try #require(answer.json["id"] as? String)
    }

    private func members(for name: String, asking asked: Int, calls count: Int, using cost: Int) -> String {
        let permits: String =
            #"[{"rule":"api","key":"\#(name)","cost":\#(asked)},{"rule":"calls","key":"all","cost":\#(count)}]"#
        return #""permits":\#(permits),"labels":{"cost":"\#(cost)"}"#
    }

    /// Returns whether the call has passed. A reservation asks for 5 tokens and one call more than it uses.
    private func serve(_ name: String, cost: Int, reserving: Bool) throws -> Bool {
        let (asked, count): (Int, Int) = reserving ? (cost + 5, 2) : (cost, 1)
        let fields: String = members(for: name, asking: asked, calls: count, using: cost)
        let (line, mayUse): (String, Bool) = (
            "POST /v1/" + (reserving ? "reserve" : "acquire"), customers[name]!.mayUse(asked)
        )
        let answer: HTTPAnswer = try send(
            line, "{\(fields)}", expecting: mayUse ? 200 : 429)
        if !mayUse {
            #expect(["refusedBy", "per", "rule"].map { answer.json[$0] as? String } == ["quota", "month", "api"])
        } else if reserving {
            let commit: HTTPAnswer = try send(
                "POST /v1/reserve/\(answer.json["id"] ?? "none")/commit", #"{"actual":[\#(cost),1]}"#)
            #expect(commit.json["returned"] as? [Int] == [5, 1])
        }
        return mayUse
    }

    /// Goes on from its cursor, at whichever node answers.
    func readNotices() throws {
        let page: [String: Any] = try send("GET /v1/notices" + (cursor.map { "?after=" + $0 } ?? "")).json
        #expect(page["missed"] as? Bool != true)
        for notice in try #require(page["notices"] as? [[String: Any]]) {
            let (key, end) = (try #require(notice["key"] as? String), try #require(notice["end"] as? String))
            let refusal: String? = notice["refused"].map { _ in notice["cap"].map { "cap \($0)" } ?? "refused" }
            let subject: Any = refusal ?? notice["percent"] ?? "no percentage"
            mails[key, default: []].append("\(Shop.day(of: end)) \(subject)")
        }
        cursor = try #require(page["next"] as? String)
    }

    /// `02-20` for `2027-02-20T12:00:00Z`.
    static func day(of time: String) -> String { String(time.dropFirst(5).prefix(5)) }

    /// Repeats a request at one node after another until it has a verdict. It takes every third verdict for lost.
    @discardableResult
    func send(_ line: String, _ body: String? = nil, expecting status: Int = 200) throws -> HTTPAnswer {
        requests += 1
        let headers: [String: String] = line.hasPrefix("GET") ? [:] : ["Idempotency-Key": "request-\(requests)"]
        var mustLoseOne: Bool = requests.isMultiple(of: 3)
        for attempt in 0..<1_000 {
            let port: Int = ports[(requests + attempt) % ports.count]
            guard let answer = try? HTTPCall.send(line, port: port, headers: headers, body: body), answer.status != 503
            else {
                if attempt > 0 { pause(seconds: 0.05) }
                continue
            }
            try #require(answer.status == status, "\(line) \(body ?? ""): \(answer)")
            guard mustLoseOne else { return answer }
            mustLoseOne = false
        }
        throw HarnessError("\(line) has got no verdict")
    }
}
