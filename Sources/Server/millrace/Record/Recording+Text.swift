import Foundation
import MillraceHolders
import MillraceLimiterCore
import MillraceRuleFiles

extension Recording {
    /// The two files of a recording. Their lines are JSON.
    ///
    /// The first one has numbers instead of keys. It begins with the rules, and with what each key's bucket had before
    /// its first request. The second one says which key has which number.
    struct Files: Sendable {
        /// The number of requests in the recording.
        private(set) var requests = 0
        private(set) var keys = 0
        private let head: String
        private let lines: [(at: Int64, text: String)]
        private let names: [String]

        init(head: String, lines: [(at: Int64, text: String)], names: [String]) {
            (self.head, self.lines, self.names) = (head, lines, names)
            (requests, keys) = (lines.count, names.count)
        }

        /// Passes the text of the recording to `write`, in parts.
        func writeRecording(_ write: (String) throws -> Void) rethrows {
            try write(head + "\n")
            for start in stride(from: 0, to: lines.count, by: Files.linesPerPart) {
                let part = lines[start..<min(lines.count, start + Files.linesPerPart)]
                try write(part.map(\.text).joined(separator: "\n") + "\n")
            }
        }

        /// Passes the text with the names of the keys to `write`.
        func writeNames(_ write: (String) throws -> Void) rethrows {
            for name in names { try write(name + "\n") }
        }

        private static let linesPerPart = 4_096
    }

    /// The recording as text. `started` is the start time in ISO 8601, and `length` its length in nanoseconds; later
    /// requests are left out.
    func files(rules: [Rule], started: String, length: Int64) -> Files {
        let order = order(until: length)
        let demands = firstDemands(order)
        var numbers: [Int: Int] = [:]
        var (heads, names): ([String], [String]) = ([], [])
        let policies = Dictionary(rules.map { ($0.name, AccountPolicy($0)) }) { first, _ in first }
        var lines: [(at: Int64, text: String)] = []
        for (i, at) in order {
            let request = requests[i]
            let number = numbers[request.key] ?? numbers.count
            if number == numbers.count {
                numbers[request.key] = number
                heads.append(head(of: request.key, number: number, demand: demands[request.key], policies: policies))
                names.append(Recording.name(keys[request.key].key.name, number: number))
            }
            lines.append((at, Recording.line(request, of: sources[request.source], at: at, number: number)))
        }
        // The keys in the overrides of a rule are names, so each key has its own limit.
        let texts = rules.map { rule in RuleFile.json(rule.withoutOverrides) }
        let head =
            "{\"recording\":1,\"started\":\"\(started)\",\"seconds\":\(Recording.seconds(length)),\"nodes\":\(nodes.count),"
            + "\"part\":\(part),\"lost\":\(lost),\"rules\":[\(texts.joined(separator: ","))],"
            + "\"keys\":[\(heads.joined(separator: ","))]}"
        return Files(head: head, lines: lines, names: names)
    }

    /// The indices into ``requests`` with their times since the start, sorted by time.
    private func order(until end: Int64) -> [(place: Int, at: Int64)] {
        var order: [(place: Int, at: Int64)] = []
        for (place, request) in requests.enumerated() {
            // Clamp slightly earlier times to the start.
            let at = max(0, request.at + sources[request.source].offset)
            if at <= end { order.append((place, at)) }
        }
        return order.sorted { a, b in a.at != b.at ? a.at < b.at : a.place < b.place }
    }

    /// What a node holds of a nearly full bucket, in nanoseconds: an allowance, and the rest of the one before.
    private static let lentToEachNode: Int64 = 150_000_000
    private static let second: Int64 = 1_000_000_000

    /// For each key, the tokens that it asked for in its first second; infinite if it did not get them all.
    private func firstDemands(_ order: [(place: Int, at: Int64)]) -> [Double] {
        var demands = [Double](repeating: 0, count: keys.count)
        var starts = [Int64](repeating: .max, count: keys.count)
        for (i, at) in order {
            let (key, record) = (requests[i].key, requests[i].record)
            starts[key] = min(starts[key], at)
            guard at - starts[key] < Recording.second else { continue }
            demands[key] += record.outcome == .allowed ? Double(record.cost) : .infinity
        }
        return demands
    }

    private func head(of key: Int, number: Int, demand: Double, policies: [String: AccountPolicy]) -> String {
        let (name, _, sightings) = keys[key]
        // Take the bucket's initial state from the process that asked first.
        guard
            let first = sightings.min(by: { $0.at + sources[$0.source].offset < $1.at + sources[$1.source].offset })
        else { preconditionFailure("a key that no process has seen") }
        let terms = first.terms
        var text = "{\"key\":\(number)"
        // A rule that came and went during the recording is not known. Its keys have limits of their own.
        if name.terms == nil, policies[name.rule] != nil { text += ",\"rule\":\(RuleFile.quoted(name.rule))" }
        if let account = first.account { text += Recording.fields(of: account) }
        let tier = policies[name.rule]?.tiers.first { $0.name == first.account?.plan }
        // Processes of earlier releases send the terms of the account, which say nothing of its rate.
        let hasNoRate = terms.emissionInterval == 1 || BucketTerms(Limit.unlimited).hasSameArithmetic(as: terms)
        if policies[name.rule] != nil, hasNoRate { return text + "}" }
        let hasRuleLimit = tier?.limit.map { BucketTerms($0).hasSameArithmetic(as: terms) } ?? false
        if !hasRuleLimit { text += ",\"limit\":\(Recording.limit(terms))" }
        // Allowances make a bucket look used. Under a generous limit they are thousands of tokens, which would empty
        // the bucket of a stricter one in a replay. A key that stays below its rate has not used them.
        let rate = Double(Recording.second) / Double(terms.emissionInterval) * Double(terms.unit)
        let lent = Recording.lentToEachNode * Int64(nodes.count)
        let isOnlyLent = first.left >= terms.tolerance - lent && demand < rate
        let tokens =
            Double(isOnlyLent ? terms.tolerance : first.left) / Double(terms.emissionInterval) * Double(terms.unit)
        return text + ",\"tokens\":\((tokens * 1_000).rounded() / 1_000)}"
    }

    private static func fields(of account: RecordedAccount) -> String {
        var text: String = account.plan.map { ",\"plan\":\(RuleFile.quoted($0))" } ?? ""
        let windows: [String] = account.windows.map { window in
            let times: String = window.returnsIn.map { seconds($0) }.joined(separator: ",")
            let returns: String = times.isEmpty ? "" : ",\"returnsIn\":[\(times)]"
            return "{\"left\":\(window.left),\"endsIn\":\(seconds(window.endsIn))\(returns)}"
        }
        if !windows.isEmpty { text += ",\"quotas\":[\(windows.joined(separator: ","))]" }
        if account.blockedFor > 0 { text += ",\"blockedFor\":\(seconds(account.blockedFor))" }
        return text
    }

    /// The limit of a bucket in rule syntax, where the shortest period is a millisecond.
    private static func limit(_ terms: BucketTerms) -> String {
        let times = max(1, (RuleFile.minimumPeriod + terms.emissionInterval - 1) / terms.emissionInterval)
        let (tokens, period) = (Amount(terms.unit) * times, Amount(terms.emissionInterval) * times)
        let burst = Amount(terms.tolerance / terms.emissionInterval) * terms.unit
        return "{\"tokens\":\(tokens.value),\"per\":\"\(DurationText.render(period.value))\",\"burst\":\(burst.value)}"
    }

    private static func name(_ bytes: [UInt8], number: Int) -> String {
        let name =
            String(plainText: bytes).map { "\"name\":\(RuleFile.quoted($0))" }
            ?? "\"base64\":\"\(Data(bytes).base64EncodedString())\""
        return "{\"key\":\(number),\(name)}"
    }

    private static func line(_ request: Request, of source: Source, at time: Int64, number: Int) -> String {
        let record = request.record
        var text =
            "{\"at\":\(seconds(time)),\"node\":\(source.node),\"key\":\(number),\"cost\":\(record.cost),"
            + "\"outcome\":\"\(record.outcome)\""
        if let plan = request.plan { text += ",\"plan\":\(RuleFile.quoted(plan))" }
        if record.priority == .critical { text += ",\"priority\":\"critical\"" }
        if record.isCharge { text += ",\"charge\":true" }
        if source.isClient { text += ",\"client\":true" }
        if record.waited > 0 { text += ",\"waited\":\(seconds(record.waited))" }
        return text + "}"
    }

    /// Seconds with microseconds.
    private static func seconds(_ nanoseconds: Int64) -> String {
        let microseconds = nanoseconds / 1_000
        let fraction = String(microseconds % 1_000_000)
        return "\(microseconds / 1_000_000)." + String(repeating: "0", count: 6 - fraction.count) + fraction
    }
}
