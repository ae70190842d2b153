import Foundation
import MillraceHolders
import MillraceLimiterCore
import MillraceRunReports
import MillraceSimulator

/// Gives the keys of a replay the windows, grants and blocks that they had in the recording, with ordinary calls.
///
/// A charge counts in all quotas of a rule, but a key has used more in its month than in its day. So each rule first
/// has only one of its periods at a time. Its keys keep their counters when it changes.
struct EarlierUsage {
    /// The usage of one window. Its time counts from the start of the recording.
    private struct Usage {
        var time: Int64
        var rule: String
        var key: String
        var period: Period
        var tokens: Int64
    }

    private var usages: [Usage] = []
    private var changes: [(time: Int64, name: OtherUsage.Name, plan: String?, action: KeyRequest.Action)] = []
    /// The simulated time at which the recording starts, and how long before that the buckets are charged.
    private var start: Int64 = 0
    private let preparation: Int64
    /// What the wall clocks must show at the simulated time 0, for the calendar to be that of the recording.
    private(set) var wallStart: Int64 = Schedule.Conditions().wallStart

    private static let second: Int64 = 1_000_000_000
    /// The earliest that a window is opened before the recording. The simulator has to run through that time.
    private static let longestLead: Int64 = 3_600 * second

    /// Nil if the replay has neither accounts nor blocks.
    init?(_ replay: Replay, preparation: Int64) {
        let recording: Recording = replay.recording
        guard
            replay.rules.contains(where: \.hasAccounts) || recording.keys.contains(where: { $0.account.blockedFor > 0 })
        else { return nil }
        self.preparation = preparation
        let policies: [AccountPolicy] = recording.rules.map { AccountPolicy($0) }
        // Each period takes a change of the rules, and each key some time of the log.
        let periods = Int64(Set(policies.flatMap(\.periods)).count)
        let latest: Int64 = -preparation - (periods + 1) * (Self.second / 4 + 20_000 * Int64(recording.keys.count))
        for (number, first) in recording.firstTimes.enumerated() {
            guard let first, let place = recording.keys[number].rule else { continue }
            let account: RecordedAccount = recording.keys[number].account
            let (rule, key) = (recording.rules[place].name, replay.names[key: number])
            func change(_ action: KeyRequest.Action, at time: Int64) {
                changes.append((time, OtherUsage.Name(rule: rule, key: key), account.plan, action))
            }
            let windows = zip(policies[place].tiers.first { $0.name == account.plan }?.quotas ?? [], account.windows)
            let granted: Int64 = windows.reduce(0) { max($0, (Amount($1.1.left) - $1.0.tokens).value) }
            for (quota, window) in windows {
                let used: Int64 = min(Quota.maximumTokens, (Amount(quota.tokens) + granted - window.left).value)
                for (tokens, endsIn) in window.parts(of: used) {
                    var time: Int64 = latest
                    if quota.period.beginsWithRequest, first + endsIn < recording.duration {
                        time = min(latest, max(-Self.longestLead, first + endsIn - quota.period.length))
                    }
                    usages.append(Usage(time: time, rule: rule, key: key, period: quota.period, tokens: tokens))
                }
            }
            let soon: Int64 = 50_000 * Int64(number) - preparation
            if granted > 0 { change(.grant(min(granted, Quota.maximumTokens)), at: soon) }
            if account.blockedFor > 0 {
                change(.block(min(first + account.blockedFor - soon, Rule.blockTimes.upperBound)), at: soon)
            }
        }
        usages.sort { ($0.time, $0.period.counter) < ($1.time, $1.period.counter) }
        start = 2 * Self.second - (usages.first?.time ?? latest)
        if let started = Self.time(recording.started) { wallStart = started - start }
    }

    /// A time in ISO 8601, in nanoseconds since 1970; nil if it is none that a cluster's clock can show.
    private static func time(_ text: String) -> Int64? {
        let date: Date? = try? Date.ISO8601FormatStyle(includingFractionalSeconds: text.contains(".")).parse(text)
        return date.map(\.timeIntervalSince1970).flatMap { (1e9...4e9).contains($0) ? Int64($0 * 1e9) : nil }
    }

    /// Counts what was used. Call it before the replay's own rules are in force.
    func countQuotas(in cluster: SimulatedCluster, noting others: inout [OtherUsage.Name: OtherUsage])
        throws(ReplayError)
    {
        var periods: [String: Period] = [:]
        let byCounter = Dictionary(grouping: usages, by: \.period.counter)
        for usage in usages {
            if periods[usage.rule] != usage.period {
                // One change serves all rules with this period.
                let rules = Set(
                    byCounter[usage.period.counter, default: []].filter { $0.period == usage.period }.map(\.rule))
                try give(usage.period, to: rules.sorted(), in: cluster)
                for rule in rules { periods[rule] = usage.period }
            }
            cluster.run(until: max(cluster.time + 20_000, start + usage.time))
            guard let bucket = cluster.bucket(0, rule: usage.rule, key: usage.key) else { continue }
            cluster.charge(0, usage.tokens, to: bucket, key: usage.key)
            others[OtherUsage.Name(rule: usage.rule, key: usage.key), default: OtherUsage()].ofQuotas.append(
                (usage.period, (cluster.time, usage.tokens)))
        }
        cluster.run(for: Self.second / 20)
    }

    private func give(_ period: Period, to names: [String], in cluster: SimulatedCluster) throws(ReplayError) {
        // The charges under the earlier rules must be in the log first.
        cluster.run(for: Self.second / 20)
        let rules: [Rule]
        do {
            let quota = try Quota(tokens: Quota.maximumTokens, per: period)
            rules = try names.map { try Rule(name: $0, limit: .unlimited).with(quotas: [quota]) }
        } catch { throw ReplayError(description: "\(error)") }
        try cluster.apply(rules)
    }

    /// Runs until the buckets are to be charged, and plans the grants and blocks.
    func changeKeys(
        in cluster: SimulatedCluster, under rules: [Rule], noting others: inout [OtherUsage.Name: OtherUsage]
    ) {
        cluster.run(until: max(cluster.time, start - preparation))
        let policies = Dictionary(rules.map { ($0.name, AccountPolicy($0)) }) { first, _ in first }
        for (time, name, plan, action) in changes {
            let request = KeyRequest(rule: name.rule, key: Array(name.key.utf8), action: action, plan: plan)
            cluster.after(time + preparation) { $0.change(keys: request, at: 0) }
            let at: Int64 = cluster.time + time + preparation
            if case .block(let length?) = action {
                others[name, default: OtherUsage()].blockedUntil = at + length + OtherUsage.delay
            } else if case .grant(let tokens) = action {
                let quotas: [Quota] = policies[name.rule]?.tiers.first { $0.name == plan }?.quotas ?? []
                others[name, default: OtherUsage()].ofQuotas += quotas.filter { !$0.period.isSliding }.map {
                    ($0.period, (at, -tokens))
                }
            }
        }
    }
}

extension RecordedAccount.Window {
    /// Splits its usage by the times at which the tokens come back.
    fileprivate func parts(of used: Int64) -> [(tokens: Int64, endsIn: Int64)] {
        let ends: [Int64] = returnsIn.isEmpty ? [endsIn] : returnsIn
        func tokens(inFirst parts: Int) -> Int64 { Amount(max(0, used)).share(Int64(parts), of: Int64(ends.count)) }
        return ends.indices.map { (tokens(inFirst: $0 + 1) - tokens(inFirst: $0), ends[$0]) }.filter { $0.tokens > 0 }
    }
}

extension Period {
    /// Whether the time of a request decides when its tokens come back.
    fileprivate var beginsWithRequest: Bool {
        switch self {
        case .duration, .sliding: true
        case .calendar, .aligned: false
        }
    }
}
