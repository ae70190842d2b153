import MillraceBasics
public import MillraceLimiterCore

/// An embedded client's decisions since it last sent figures. Only metrics and watchers use them.
public struct ClientFigures: Hashable, Sendable {
    /// The requests for one rule that the client decided without asking.
    public struct Count: Hashable, Sendable {
        public let rule: String
        fileprivate let allowed, limited, shadowed: UInt32

        public var decisions: RuleDecisions {
            RuleDecisions(allowed: UInt64(allowed), limited: UInt64(limited), shadowed: UInt64(shadowed))
        }
    }

    public private(set) var counts: [Count] = []
    /// The latency of each request that the client had to send to its node, in microseconds.
    public private(set) var delays: [UInt32] = []

    /// The maximum number of delays in a message. Further ones are left out.
    public static let maximumDelays = 4_096
    /// One count for each rule, one for the limits of callers, and one for deleted rules.
    private static let maximumCounts = RuleDirectory.maximumRules + 2

    public init() {}

    public var isEmpty: Bool { counts.isEmpty && delays.isEmpty }

    public mutating func add(_ decisions: RuleDecisions, ofRule rule: String) {
        counts.append(
            Count(
                rule: rule, allowed: UInt32(clamping: decisions.allowed), limited: UInt32(clamping: decisions.limited),
                shadowed: UInt32(clamping: decisions.shadowed)))
    }

    package mutating func removeCounts(ofRules isRemoved: (String) -> Bool) { counts.removeAll { isRemoved($0.rule) } }

    public mutating func add(delay nanoseconds: Int64) {
        if delays.count < ClientFigures.maximumDelays { delays.append(UInt32(clamping: nanoseconds / 1_000)) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(each: counts) { writer, count in
            writer.write(count.rule)
            for number in [count.allowed, count.limited, count.shadowed] { writer.write(number) }
        }
        writer.write(each: delays) { $0.write($1) }
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        counts = try reader.readEach(limit: ClientFigures.maximumCounts, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Count in
            Count(
                rule: try reader.readString(limit: Rule.maximumNameLength), allowed: try reader.read(),
                limited: try reader.read(), shadowed: try reader.read())
        }
        delays = try reader.readEach(limit: ClientFigures.maximumDelays, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> UInt32 in try reader.read()
        }
    }
}
