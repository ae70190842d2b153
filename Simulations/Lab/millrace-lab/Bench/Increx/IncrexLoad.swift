import ArgumentParser
import Foundation

/// The loads of `millrace bench increx`, each with our command and with Redis's.
enum IncrexLoad: String, CaseIterable, ExpressibleByArgument {
    case hot, quiet, small, counters, slow, increx, quota, both, ids, http, plans, busy, flood

    static var legend: String { allCases.map { "\($0): \($0.title)" }.joined(separator: "; ") }

    var title: String {
        switch self {
        case .hot: "one hot key"
        case .quiet: "100,000 keys, 100 a minute"
        case .counters: "100,000 keys, libraries' counters beside our INCREX"
        case .small: "100,000 keys, 16 in 32 s"
        case .slow: "1,000,000 keys, 5 in 15 minutes"
        case .increx: "1,000,000 keys, only INCREX"
        case .quota: "1,000,000 keys of a rule with a quota"
        case .both: "1,000,000 keys of a rule with a rate and a quota"
        case .ids: "1,000,000 keys of a rule with a rate and a quota, each call with an id"
        case .http: "1,000,000 keys of a rule with a rate and a quota, each call with an id, over HTTP"
        case .plans: "100,000 keys with rates by plan"
        case .busy: "one busy customer, within its rate and quota"
        case .flood: "one customer that floods a rate of 1,000/s"
        }
    }

    /// The fields of the rule `bench`; nil if each request brings its limit.
    var rule: String? {
        switch self {
        case .hot, .quiet, .small, .slow, .counters, .increx: nil
        case .quota: "quota: 10000/month"
        case .both, .ids, .http: "rate: 10/s, quota: 10000/month"
        case .plans: "rate: 10/min, plans: {pro: {rate: 100/min}}"
        case .busy: "rate: 10000000/s, quota: 1000000000000/month, lend: true"
        case .flood: "rate: 1000/s, quota: 1000000000/month"
        }
    }

    /// The number of keys, and the tokens that each has in so many seconds if its requests bring the limit.
    private var shape: (keys: Int, tokens: Int, seconds: Int) {
        switch self {
        case .hot, .busy: (1, 1_000_000, 1)
        case .flood: (1, 1_000, 1)
        case .quiet, .counters, .plans: (100_000, 100, 60)
        case .small: (100_000, 16, 32)
        case .slow, .increx, .quota, .both, .ids, .http: (1_000_000, 5, 900)
        }
    }

    var keys: Int { shape.keys }

    /// The first of the loads for which Redis gets the same command and settings as for this one.
    var reference: IncrexLoad { IncrexLoad.allCases.first { $0.shape == shape && $0.isSynced == isSynced } ?? self }

    /// Whether its callers can pipeline. HTTP clients do not.
    var hasPipelines: Bool { self != .http }

    /// Writes the file with its rule into `folder`, and returns the options that start a node with it.
    func nodeOptions(in folder: URL) throws -> [String] {
        guard let rule else { return [] }
        let file: URL = folder.appending(path: "rules.yaml")
        try "rules: [{name: bench, \(rule)}]".write(to: file, atomically: false, encoding: .utf8)
        return ["--rules", file.path]
    }

    /// Whether Redis syncs each write, as a careful user would have it do for customers and for slow limits.
    var isSynced: Bool { self == .slow || self == .increx || rule != nil }

    /// Our command, without its key.
    var throttle: [String] {
        switch self {
        // `redis-benchmark` draws the id apart from the key, so hardly any call is a repeat.
        case .ids: ["MR.ACQUIRE", "bench", "ID", "123e4567-e89b-12d3-a456-__rand_int__"]
        case .http: [AcquireLoad.name, "bench"]
        case .increx: increx
        case .plans: ["MR.ACQUIRE", "bench", "PLAN", "pro"]
        case .quota, .both, .busy, .flood: ["MR.ACQUIRE", "bench"]
        case .hot, .quiet, .small, .slow, .counters:
            ["CL.THROTTLE", "\(shape.tokens - 1)", "\(shape.tokens)", "\(shape.seconds)"]
        }
    }

    /// Redis's command, without its key.
    var increx: [String] { ["INCREX", "UBOUND", "\(shape.tokens)", "EX", "\(shape.seconds)", "ENX"] }
}
