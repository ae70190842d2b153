import ArgumentParser
import Foundation

/// A kind of thing that callers can pile up by ordinary work, under the rule "pile".
enum Pile: String, CaseIterable, ExpressibleByArgument {
    case reservations, waiting, loans, notices, erasures, ends, rate

    /// About ten times what a large user has.
    var fullSize: Int {
        switch self {
        case .reservations, .notices, .erasures: 100_000
        case .waiting: 32_000
        case .loans: 10_000
        case .ends: 500_000
        case .rate: 2_000_000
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
        }
    }

    /// Its rules, in YAML.
    func rules(size: Int) -> String {
        switch self {
        case .reservations: "{name: pile, rate: \(size)/day, quota: \(size)/month, notifyAt: [1%, 80%]}"
        case .waiting:
            "{name: pile, rate: 10/s, burst: 1, onLimit: {delay: 1h}, countedBy: log}, "
                + "{name: owned, rate: 10/s, burst: 1, onLimit: {delay: 1h}}"
        case .loans: "{name: pile, rate: 100000/min, quota: 1000000/month}"
        case .notices, .erasures: "{name: pile, quota: 1/month, notifyAt: [80%, 100%]}"
        case .ends: "{name: pile, rate: 10/day, quota: 10/month, plans: {pro: {rate: 100/day, quota: 100/month}}}"
        case .rate: "{name: pile, rate: 10/day, quota: 1000/month}"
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
            let passed: [Int] = try callers.inParallel(3) { node in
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
        let waiting: [Int] = try callers.inParallel(connections + 1) { thread in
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

    /// Gives all keys a plan that ends at the same moment, and waits for that. Returns how many had the plan.
    private static func endPlans(_ size: Int, by callers: PileCallers) throws -> Int {
        func store(until end: String) throws {
            let each: Int = 1_000
            _ = try callers.call((size + each - 1) / each, connections: 1) { call in
                let keys: [String] = (call * each..<min(size, call * each + each)).map {
                    #""key-\#($0)":{"plan":"pro","until":"\#(end)"}"#
                }
                return ("PUT /v1/rules/pile/keys", #"{"keys":{\#(keys.joined(separator: ","))}}"#)
            }
        }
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
