import MillraceFaultFiles
import MillraceRuleFiles
import MillraceSimulator

/// Reads and writes the field `conditions` of a scenario. One table serves both directions.
enum ConditionFields {
    private typealias Conditions = Schedule.Conditions
    private typealias Path<Value> = WritableKeyPath<Conditions, Value> & Sendable

    /// A condition that is one number or flag.
    private struct Field: Sendable {
        let name: String
        let measure: Measure
        let get: @Sendable (Conditions) -> Int64?
        let set: @Sendable (inout Conditions, Int64) -> Void

        init<Value: BinaryInteger & Sendable>(_ name: String, _ path: any Path<Value>, _ measure: Measure) {
            (self.name, self.measure) = (name, measure)
            (get, set) = ({ Int64($0[keyPath: path]) }, { $0[keyPath: path] = Value($1) })
        }

        init(_ name: String, _ path: any Path<UInt32?>, _ measure: Measure) {
            (self.name, self.measure) = (name, measure)
            (get, set) = ({ $0[keyPath: path].map(Int64.init) }, { $0[keyPath: path] = UInt32($1) })
        }

        init(_ name: String, _ path: any Path<Bool>) {
            (self.name, measure) = (name, .flag)
            (get, set) = ({ $0[keyPath: path] ? 1 : 0 }, { $0[keyPath: path] = $1 == 1 })
        }
    }

    private static let second: Int64 = Scenario.second
    private static let numbers: [Field] = [
        Field("loss", \.lossPermille, .share(0...500)),
        Field("duplicates", \.duplicatePermille, .share(0...500)),
        Field("late", \.latePermille, .share(0...500)),
        Field("rho", \.rho, .drift(0...100_000_000)),
        Field("drift", \.drift, .drift(0...100_000_000)),
        Field("syncTime", \.syncNanoseconds, .time(1_000...second)),
        Field("tableCapacity", \.tableCapacity, .count(4...1 << 20)),
        Field("grace", \.grace, .time(0...600 * second)),
        Field("bucketsPerRange", \.bucketsPerRange, .count(16...65_536)),
        Field("boundsPerRange", \.boundsPerRange, .count(16...65_536)),
        Field("retainedBytes", \.retainedBytes, .count(0...1 << 30)),
        Field("tinyBatches", \.tinyBatches),
        Field("logsInFiles", \.logsInFiles),
        Field("clients", \.clients, .count(0...1_000)),
        Field("gatheringsPerSecond", \.gatheringsPerSecond, .count(0...100)),
        Field("slotsPerSecond", \.slotsPerSecond, .count(0...100)),
        Field("readsPerSecond", \.readsPerSecond, .count(0...100)),
        Field("audit", \.isAudited),
        Field("wallStart", \.wallStart, .time(1_500_000_000 * second...2_500_000_000 * second)),
        Field("wallSkew", \.wallSkew, .time(0...86_400 * second)),
        Field("quotas", \.hasQuotas),
        Field("journal", \.hasJournal),
        Field("compactAfterEntries", \.compactAfterEntries, .count(1...1_000_000)),
        Field("minimumSlack", \.minimumSlack, .time(0...60 * second)),
        Field("boundsPerCommand", \.boundsPerCommand, .count(1...8_192)),
        Field("preVote", \.preVote),
        Field("checkQuorum", \.checkQuorum),
        Field("timingPercent", \.timingPercent, .count(10...1_000)),
        Field("minimumMissesOfSoleOwner", \.minimumMissesOfSoleOwner, .count(1...1_000_000)),
    ]

    static func read(_ node: Document, nodes: Int, reader: inout RuleReader) -> Schedule.Conditions {
        var conditions: Conditions = .ofUsers
        let known: [String] = numbers.map(\.name) + ["lost", "leapingWallClocks", "flood"]
        let fields: [String: Document] = reader.fields(of: node, path: "conditions", known: known) ?? [:]
        for field in numbers {
            guard let node = fields[field.name],
                let value = field.measure.read(node, path: "conditions", name: field.name, reader: &reader)
            else { continue }
            field.set(&conditions, value)
        }
        conditions.lost = minority("lost", in: fields, of: nodes, reader: &reader)
        conditions.leapingWallClocks = minority("leapingWallClocks", in: fields, of: nodes, reader: &reader)
        conditions.flood = fields["flood"].flatMap { flood($0, reader: &reader) }
        return conditions
    }

    /// The conditions that differ from their defaults, as a file has them.
    static func lines(of conditions: Schedule.Conditions) -> [String] {
        var lines: [String] = numbers.compactMap { field in
            guard let value = field.get(conditions), value != field.get(.ofUsers) else { return nil }
            return "\(field.name): \(field.measure.text(of: value))"
        }
        for (name, nodes) in [("lost", conditions.lost), ("leapingWallClocks", conditions.leapingWallClocks)]
        where !nodes.isEmpty {
            lines.append("\(name): \(nodes.map { $0 + 1 })")
        }
        if let flood = conditions.flood { lines.append("flood: {of: \(flood.kind.rawValue), times: \(flood.times)}") }
        return lines
    }

    /// A list of fewer than half of the nodes.
    private static func minority(
        _ name: String, in fields: [String: Document], of nodes: Int, reader: inout RuleReader
    ) -> [Int] {
        guard let node = fields[name] else { return [] }
        guard case .list(let items) = node.content, items.count <= nodes / 2 else {
            reader.report(
                node.position,
                "conditions: field '\(name)': found \(node.summary); expected a list of up to \(nodes / 2) nodes")
            return []
        }
        return items.compactMap { reader.integer($0, path: "conditions", name: name, range: 1...Int64(nodes)) }.map {
            Int($0) - 1
        }
    }

    private static func flood(_ node: Document, reader: inout RuleReader) -> Flood? {
        let path: String = "conditions: field 'flood'"
        guard let fields = reader.fields(of: node, path: path, known: ["of", "times"]) else { return nil }
        guard let kind = fields["of"].flatMap({ Flood.Kind(rawValue: $0.scalar ?? "") }), let times = fields["times"]
        else {
            reader.report(node.position, "\(path): expected {of: rate, times: 10} or {of: meter, times: 10}")
            return nil
        }
        return reader.integer(times, path: path, name: "times", range: 1...100).map { Flood(kind, times: Int($0)) }
    }
}
