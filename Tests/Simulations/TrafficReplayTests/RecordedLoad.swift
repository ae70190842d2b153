import MillraceBasics
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTrafficReplay

/// Makes recordings of known composition, as text.
struct RecordedLoad {
    /// Requests for some keys of a rule, at random times.
    struct Part {
        var rule: String
        var keys = 1
        /// Requests a second for each key.
        var perSecond: Double
        var cost: Int64 = 1
        /// The tokens that each key has before its first request; nil for a full bucket.
        var tokens: Double?
        /// The node that gets the requests; nil for all in turn.
        var node: Int?
    }

    var rules: [Rule]
    var parts: [Part]
    var seconds: Double
    var nodes = 3
    var seed: UInt64 = 1

    static func rule(_ name: String, _ tokens: Int64, burst: Int64) -> Rule {
        do { return try Rule(name: name, limit: Limit(tokens: tokens, per: 1_000_000_000, burst: burst)) } catch {
            preconditionFailure("\(error)")
        }
    }

    /// The file, in which every request was allowed.
    var text: String {
        var generator = SplitMix64(seed: seed)
        var keys: [String] = []
        var requests: [(at: Double, text: String)] = []
        for part in parts {
            let burst = rules.first { $0.name == part.rule }!.limit.burst
            for _ in 0..<part.keys {
                let key = keys.count
                keys.append("{\"key\":\(key),\"rule\":\"\(part.rule)\",\"tokens\":\(part.tokens ?? Double(burst))}")
                var at = 0.0
                while true {
                    at += Double(generator.next(below: 1_000_000)) / 1e6 * 2 / part.perSecond
                    guard at < seconds else { break }
                    let node = part.node ?? 1 + Int(generator.next(below: UInt64(nodes)))
                    let micros = Double(Int(at * 1e6)) / 1e6
                    requests.append(
                        (
                            at,
                            "{\"at\":\(micros),\"node\":\(node),\"key\":\(key),\"cost\":\(part.cost),\"outcome\":\"allowed\"}\n"
                        ))
                }
            }
        }
        let rules = rules.map { RuleFile.json($0) }.joined(separator: ",")
        let head =
            "{\"recording\":1,\"started\":\"2026-12-20T01:02:03Z\",\"seconds\":\(seconds),\"nodes\":\(nodes),\"part\":1.0,"
            + "\"lost\":0,\"rules\":[\(rules)],\"keys\":[\(keys.joined(separator: ","))]}\n"
        return head + requests.sorted { $0.at < $1.at }.map(\.text).joined()
    }

    func recording() throws -> Recording { try RecordedLoad.read(text) }

    static func read(_ text: String) throws(RuleFileError) -> Recording {
        var reader = RecordingReader(file: "r.jsonl")
        try reader.take(Array(text.utf8))
        return try reader.finish()
    }
}
