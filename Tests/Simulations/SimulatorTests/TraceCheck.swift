import Foundation
import Testing

/// Checks the promise with nothing but a run's trace, for readers who do not trust the simulator's own invariants.
///
/// The promise is about each key under each version of its rule. In any window of time, it gets at most the burst plus
/// the tokens that come back in that window. The rate may be exceeded by the fraction `rho`. An admission
/// of the log lies between `from` and `at`, and counts in the windows that contain both.
struct TraceCheck {
    struct Header: Decodable {
        struct Key: Decodable {
            var key: String
            var rule: String
        }

        var rho: Double
        var keys: [Key]
    }

    struct Line: Decodable {
        var t: Int?
        var at: Int?
        var from: Int?
        var e: String
        var key: String?
        var cost: Int?
        var version: Int?
        var isolated: Bool?
        var node: Int?
        var client: Int?
        var rule: String?
        var burst: Int?
        var tokens: Int?
        var periodNs: Int?
        var bucket: Int?
        var asked: Int?
        var debt: Int?
    }

    private struct Bucket: Hashable {
        var rule: String
        var version: Int
        var key: String?
    }

    private(set) var lines: [Line] = []
    private(set) var admissions = 0
    /// How many tokens too many the fullest window of all keys has; 0 or less if the promise was kept.
    private(set) var worstExcess = -Double.infinity

    init(_ text: String) throws {
        let decoder = JSONDecoder()
        let texts = text.split(separator: "\n")
        let header = try decoder.decode(Header.self, from: Data(texts[0].utf8))
        lines = try texts.dropFirst().map { try decoder.decode(Line.self, from: Data($0.utf8)) }
        let rules = Dictionary(uniqueKeysWithValues: header.keys.map { ($0.key, $0.rule) })
        var limits: [Bucket: (burst: Int, tokensPerNs: Double)] = [:]
        var admitted: [Bucket: [(from: Int, at: Int, cost: Int)]] = [:]
        for line in lines {
            if line.e == "limit" {
                limits[Bucket(rule: line.rule!, version: line.version!, key: line.key)] = (
                    line.burst!, Double(line.tokens!) / Double(line.periodNs!)
                )
            } else if line.e == "admit", line.isolated != true, line.from == nil || line.version != nil {
                admissions += 1
                let bucket = Bucket(rule: rules[line.key!]!, version: try #require(line.version), key: line.key!)
                let at = try #require(line.at)
                admitted[bucket, default: []].append((line.from ?? at, at, line.cost!))
            }
        }
        for (bucket, admitted) in admitted {
            let limit = limits[bucket] ?? limits[Bucket(rule: bucket.rule, version: bucket.version)]!
            let rate = limit.tokensPerNs * (1 + header.rho)
            worstExcess = max(worstExcess, TraceCheck.fullestWindow(admitted, rate: rate) - Double(limit.burst))
        }
        let owed = lines.filter { ["admit-owed", "charged", "give-back"].contains($0.e) && $0.isolated != true }
        for lines in Dictionary(grouping: owed, by: { $0.bucket! }).values {
            worstExcess = max(worstExcess, try TraceCheck.excess(ofOwed: lines, rho: header.rho))
        }
    }

    /// How many tokens too many the fullest window of a bucket with charges and returns has.
    ///
    /// A charge counts in the windows that contain both its request and the end of its debt. Returned tokens are
    /// subtracted in the windows that overlap the time between their request and its confirmation, if that ever comes.
    private static func excess(ofOwed lines: [Line], rho: Double) throws -> Double {
        var taken: [(from: Int, to: Int, cost: Int)] = []
        var returned: [(from: Int, to: Int, cost: Int)] = []
        for line in lines {
            let (time, cost) = (line.t!, line.cost!)
            if line.e == "admit-owed" {
                let at = try #require(line.at)
                taken.append((line.from ?? at, at, cost))
            } else if line.e == "give-back" {
                returned.append((time, .max, cost))
            } else if cost > 0 {
                taken.append((line.asked!, time + line.debt!, cost))
            } else if let i = returned.firstIndex(where: { $0 == (line.asked!, Int.max, cost) }) {
                returned[i].to = time
            }
        }
        taken.sort { $0.to < $1.to }
        let rate = Double(lines[0].tokens!) / Double(lines[0].periodNs!) * (1 + rho)
        var worst = 0.0
        for start in taken.map(\.from) {
            var sum = 0
            for (from, end, cost) in taken where from >= start {
                sum += cost
                let net = returned.filter { $0.from <= end && $0.to >= start }.reduce(sum) { $0 + $1.cost }
                worst = max(worst, Double(net) - rate * Double(end - start))
            }
        }
        return worst - Double(lines[0].burst!)
    }

    /// The maximum, over all windows, of the admitted tokens less those that came back in the window.
    ///
    /// Windows end with admissions. `levels` has the earliest time of each admission so far, with the tokens admitted
    /// since then. The start with the best figure among those that no later admission can straddle stands for them all.
    private static func fullestWindow(_ admitted: [(from: Int, at: Int, cost: Int)], rate: Double) -> Double {
        let longest: Int = admitted.map { $0.at - $0.from }.max() ?? 0
        var levels: [(start: Int, tokens: Double)] = []
        var worst = 0.0
        for (from, at, cost) in admitted.sorted(by: { $0.at < $1.at }) {
            func level(_ entry: (start: Int, tokens: Double)) -> Double {
                entry.tokens - rate * Double(at - entry.start)
            }
            let settled = levels.filter { $0.start < at - longest }.max { level($0) < level($1) }
            levels = (settled.map { [$0] } ?? []) + levels.filter { $0.start >= at - longest }
            levels.append((from, levels.filter { $0.start >= from }.map(\.tokens).max() ?? 0))
            for i in levels.indices where levels[i].start <= from { levels[i].tokens += Double(cost) }
            worst = levels.reduce(worst) { max($0, level($1)) }
        }
        return worst
    }
}
