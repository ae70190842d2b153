import ArgumentParser
import Foundation

/// A kind of thing that callers can pile up by ordinary work, under the rule "pile".
enum Pile: String, CaseIterable, ExpressibleByArgument {
    case reservations, waiting, loans, notices, erasures, ends, rate, expiry, clock, forgetting

    /// About ten times what a large user has.
    var fullSize: Int {
        switch self {
        case .reservations, .notices, .erasures, .expiry: 100_000
        case .waiting: 32_000
        case .loans: 10_000
        case .ends: 500_000
        case .rate, .clock, .forgetting: 2_000_000
        }
    }

    /// What its size counts.
    var things: String {
        switch self {
        case .reservations: "reservations of one key"
        case .waiting: "waiting calls"
        case .loans: "keys that borrow at each node"
        case .notices: "keys that get two notices"
        case .erasures: "erasures"
        case .ends: "plans that end at once"
        case .rate: "customers whose rate changes"
        case .expiry: "reservations that expire at once"
        case .clock: "customers whose clock is set back"
        case .forgetting: "customers whose plans are forgotten"
        }
    }

    /// Its rules, in YAML.
    func rules(size: Int) -> String {
        switch self {
        case .reservations: "{name: pile, rate: \(size)/day, quota: \(size)/month, notifyAt: [1%, 80%]}"
        case .waiting:
            "{name: pile, rate: 10/s, burst: 1, onLimit: {delay: 1h}, countedBy: log}, "
                + "{name: owned, rate: 10/s, burst: 1, onLimit: {delay: 1h}}"
        case .loans: "{name: pile, rate: 100000/min, quota: 1000000/month, lend: true}"
        case .notices, .erasures: "{name: pile, quota: 1/month, notifyAt: [80%, 100%]}"
        case .ends, .clock, .forgetting:
            "{name: pile, rate: 10/day, quota: 10/month, plans: {pro: {rate: 100/day, quota: 100/month}}}"
        case .rate, .expiry: "{name: pile, rate: 10/day, quota: 1000/month}"
        }
    }

    /// Piles it up and lets it go again. Returns what has really happened, since a call may fail.
    func run(size: Int, by callers: PileCallers) throws -> String {
        func callEachKey() throws -> Int { try callers.acquire(size) { ["pile", "key-\($0)"] } }
        switch self {
        case .reservations: return try Pile.reserve(size, by: callers)
        case .waiting: return try Pile.queueUp(size, by: callers)
        case .loans:
            // A key borrows once it is busy, so each gets 50 calls in a row at each node.
            let passed: [Int] = try inParallel(3) { node in
                [try callers.acquire(50 * size, at: node) { ["pile", "key-\($0 / 50)"] }]
            }
            return "\(passed.reduce(0, +)) calls passed"
        case .notices:
            return "\(try callEachKey()) calls passed, \(try callers.total(of: "millrace_notices_total") / 3) notices"
        case .erasures:
            let known: Int = try callEachKey()
            let erased: [String] = try callers.call(size, connections: 256) {
                ("DELETE /v1/rules/pile/keys/key-\($0)", "")
            }
            return "\(known) keys with notices, \(erased.count) erased"
        case .ends: return "\(try callEachKey()) customers, \(try Pile.endPlans(size, by: callers)) plans ended"
        case .rate:
            let known: Int = try callEachKey()
            let changes: [String] = try callers.call(1, connections: 1) { _ in
                ("PUT /v1/rules/pile", #"{"rate":"20/day","quota":"1000/month"}"#)
            }
            return "\(known) customers, \(changes.count) change of the rule"
        case .expiry: return try Pile.letExpire(size, by: callers)
        case .clock:
            let known: Int = try callEachKey()
            try callers.storePlans(size, #"{"plan":"pro"}"#)
            try callers.clock?.set(behindBy: 600)
            Thread.sleep(forTimeInterval: 4)
            let answers: [String] = try callers.call(1, connections: 1) { _ in ("POST /v1/clock/sync", "") }
            return "\(known) customers with a plan, \(answers.count) step of the clock"
        case .forgetting:
            return "\(try callEachKey()) customers, \(try Pile.forgetPlans(size, by: callers)) plans freed"
        }
    }

    private static func reserve(_ size: Int, by callers: PileCallers) throws -> String {
        let answers: [String] = try callers.call(size, connections: 96) { _ in
            ("POST /v1/reserve", #"{"rule":"pile","key":"team","cost":1,"ttlMs":3600000}"#)
        }
        let ids: [String] = try answers.map { try JSONDecoder().decode(Reservation.self, from: Data($0.utf8)).id }
        let commits: [String] = try callers.call(ids.count, connections: 96) {
            ("POST /v1/reserve/\(ids[$0])/commit", #"{"actual":\#($0 % 2)}"#)
        }
        return "\(ids.count) open at once, \(commits.count) committed"
    }

    private struct Reservation: Decodable { let id: String }
    private struct Look: Decodable { let resetAfterMs: Int }

    /// Half of the calls wait for a key in the log, and half for one at an owner. Then their connections close.
    private static func queueUp(_ size: Int, by callers: PileCallers) throws -> String {
        let (rules, connections): ([String], Int) = (["pile", "owned"], min(size / 2, 320))
        let waiting: [Int] = try inParallel(connections + 1) { thread in
            guard thread < connections else {
                Thread.sleep(forTimeInterval: 4)
                let looks: [String] = try callers.call(2, connections: 1) {
                    ("POST /v1/acquire", #"{"rule":"\#(rules[$0])","key":"team","cost":0}"#)
                }
                // Each call that waits puts the key 100 ms behind.
                return try looks.map { try JSONDecoder().decode(Look.self, from: Data($0.utf8)).resetAfterMs / 100 }
            }
            let connection = try LatencyProbe(port: callers.respPorts[thread % 3])
            let command: [UInt8] = respCommand(["MR.ACQUIRE", rules[thread % 2], "team"])
            try connection.write(Array(repeatElement(command, count: size / connections).joined()))
            Thread.sleep(forTimeInterval: 5 + Double(thread) / 100)
            _ = consume connection
            return []
        }
        return "\(waiting.reduce(0, +)) waited after four seconds, and then left"
    }

    /// Each key reserves until the same moment, and never commits.
    private static func letExpire(_ size: Int, by callers: PileCallers) throws -> String {
        let end: Date = .now + 5 + Double(size) / 2_500
        let answers: [String] = try callers.call(size, connections: 96) {
            let life: Int = max(1, Int(1_000 * end.timeIntervalSinceNow))
            return ("POST /v1/reserve", #"{"rule":"pile","key":"key-\#($0)","cost":1,"ttlMs":\#(life)}"#)
        }
        let metric: String = "millrace_expired_reservations_total"
        let early: Int = try callers.total(of: metric) / 3
        try callers.wait("the reservations to expire") { try callers.total(of: metric) >= 3 * answers.count }
        return "\(answers.count - early) expired together"
    }

    /// Gives all keys a plan, deletes their rule, and pushes that out of the history. Returns how many had the plan.
    private static func forgetPlans(_ size: Int, by callers: PileCallers) throws -> Int {
        try callers.storePlans(size, #"{"plan":"pro"}"#)
        let stored: Int = try callers.total(of: "millrace_account_plans") / 3
        _ = try callers.call(1, connections: 1) { _ in ("DELETE /v1/rules/pile?force=true", "") }
        _ = try callers.call(4_200, connections: 1) { ("PUT /v1/rules/other", #"{"rate":"\#($0 + 1)/s"}"#) }
        try callers.wait("the plans to go") { try callers.total(of: "millrace_account_plans") == 0 }
        return stored
    }

    /// Gives all keys a plan that ends at the same moment, and waits for that. Returns how many had the plan.
    private static func endPlans(_ size: Int, by callers: PileCallers) throws -> Int {
        func store(until end: String) throws { try callers.storePlans(size, #"{"plan":"pro","until":"\#(end)"}"#) }
        // A first round shows how far ahead the end must be.
        let taken: Duration = try ContinuousClock().measure { try store(until: "14d") }
        let end: Date = .now + 3 + 2 * (taken / .seconds(1))
        try store(until: end.formatted(.iso8601))
        let stored: Int = try callers.total(of: "millrace_account_plans") / 3
        Thread.sleep(until: end)
        try callers.wait("the plans to end") { try callers.total(of: "millrace_account_plans") == 0 }
        return stored
    }
}
