public import MillraceBasics
public import MillraceLimiterCore

/// A node's question about keys, or another node's answer. No name of a key travels.
///
/// The times in an answer are relative to the moment at which it was sent.
public enum RefusalMessage: Equatable, Sendable {
    /// Asks for the last refusals of one key. Nodes of 0.6.0 know only this question and its answer.
    case question(number: UInt64, [BucketID])
    case answer(number: UInt64, [PastRefusal])
    /// Asks for the traces of many keys.
    case search(number: UInt64, [KeyIdentities])
    /// The traces that are not blank, by the places of their keys in the search.
    case traces(number: UInt64, [Int: KeyTrace])

    /// The most keys in a search. It keeps a node busy for about a millisecond.
    public static let maximumKeys: Int = 256
    /// The most parties that a trace may name.
    fileprivate static let maximumParties: Int = 64
    /// The first byte of these messages. No other message between nodes begins with it.
    private static let format: UInt8 = 0x46
    /// A key has one identity of its own, and one for each plan and for the rule's own rate.
    fileprivate static let maximumIdentities: Int = Plan.maximumCount + 2

    public static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    public var bytes: [UInt8] {
        var writer = ByteWriter()
        func begin(_ kind: UInt8, _ number: UInt64) {
            writer.write(RefusalMessage.format)
            writer.write(kind)
            writer.write(number)
        }
        switch self {
        case .question(let number, let ids):
            begin(0, number)
            writer.write(each: ids) { $0.write($1) }
        case .answer(let number, let refusals):
            begin(1, number)
            writer.write(each: refusals) { $0.write($1) }
        case .search(let number, let keys):
            begin(2, number)
            writer.write(each: keys) { $0.write($1) }
        case .traces(let number, let traces):
            begin(3, number)
            writer.write(each: traces.sorted { $0.key < $1.key }) {
                $0.write(varying: Int64($1.key))
                $0.write($1.value)
            }
        }
        return writer.bytes
    }

    public init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes.dropFirst())
        let (kind, number): (UInt8, UInt64) = try (reader.read(), reader.read())
        switch kind {
        case 0: self = .question(number: number, try reader.readIdentities())
        case 1: self = .answer(number: number, try reader.readRefusals())
        case 2:
            let keys: [KeyIdentities] = try reader.readEach(limit: RefusalMessage.maximumKeys, bytesEach: 41) {
                (reader: inout ByteReader) throws(DecodingFailure) -> KeyIdentities in try reader.readKey()
            }
            self = .search(number: number, keys)
        case 3:
            var traces: [Int: KeyTrace] = [:]
            for _ in 0..<(try reader.readCount(limit: RefusalMessage.maximumKeys, bytesEach: 4)) {
                let place = Int(try reader.readVarying(upTo: Int64(RefusalMessage.maximumKeys)))
                traces[place] = try reader.readTrace()
            }
            self = .traces(number: number, traces)
        default: throw DecodingFailure("an unknown kind \(kind) of message about refusals")
        }
        try reader.finish()
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ key: KeyIdentities) {
        write(key.rule)
        write(key.range.rawValue)
        write(key.own)
        write(each: key.rates) { $0.write($1) }
        write(key.slots)
    }

    fileprivate mutating func write(_ trace: KeyTrace) {
        write(trace.hasState)
        write(each: trace.refusals?.last ?? []) { $0.write($1) }
        if let refusals = trace.refusals {
            write(varying: refusals.count)
            write(varying: max(0, -refusals.since.ns))
        }
        write(each: trace.partyNames.sorted { $0.key < $1.key }) {
            $0.write($1.key)
            $0.write($1.value)
        }
    }

    fileprivate mutating func write(_ refusal: PastRefusal) {
        write(varying: max(0, -refusal.at.ns))
        write(varying: refusal.cost)
        switch refusal.cause {
        case .rate: write(UInt8(0))
        case .block: write(UInt8(1))
        case .room: write(UInt8(2))
        case .quota(nil): write(UInt8(3))
        case .quota(let period?):
            write(UInt8(4))
            write(plain: period)
        case .cap(let period):
            write(UInt8(5))
            write(plain: period)
        case .slots: write(UInt8(6))
        }
    }
}

extension ByteReader {
    fileprivate mutating func readIdentities() throws(DecodingFailure) -> [BucketID] {
        try readEach(limit: RefusalMessage.maximumIdentities, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> BucketID in try reader.readBucketID()
        }
    }

    fileprivate mutating func readKey() throws(DecodingFailure) -> KeyIdentities {
        try KeyIdentities(
            rule: read(), range: readRange(), own: readBucketID(), rates: readIdentities(), slots: readBucketID())
    }

    fileprivate mutating func readTrace() throws(DecodingFailure) -> KeyTrace {
        var trace = KeyTrace(hasState: try readBool())
        let last: [PastRefusal] = try readRefusals()
        if !last.isEmpty {
            let (count, age): (Int64, Int64) = try (readVarying(), readVarying(upTo: Period.latestTime))
            trace.refusals = RefusalHistory(last: last, count: count, since: ClockTime(ns: -age))
        }
        for _ in 0..<(try readCount(limit: RefusalMessage.maximumParties, bytesEach: 9)) {
            let party: UInt64 = try read()
            trace.partyNames[party] = try readString(limit: Concurrency.maximumClientBytes)
        }
        return trace
    }

    fileprivate mutating func readRefusals() throws(DecodingFailure) -> [PastRefusal] {
        try readEach(limit: PastRefusal.maximumCount, bytesEach: 3) {
            (reader: inout ByteReader) throws(DecodingFailure) -> PastRefusal in try reader.readRefusal()
        }
    }

    private mutating func readRefusal() throws(DecodingFailure) -> PastRefusal {
        let (age, cost): (Int64, Int64) = try (readVarying(upTo: Period.latestTime), readVarying())
        let cause: PastRefusal.Cause =
            switch try read(UInt8.self) {
            case 0: .rate
            case 1: .block
            case 2: .room
            case 3: .quota(nil)
            case 4: .quota(try readPlainPeriod())
            case 5: .cap(try readPlainPeriod())
            case 6: .slots
            case let kind: throw DecodingFailure("an unknown cause \(kind) of a refusal")
            }
        return PastRefusal(at: ClockTime(ns: -age), cost: cost, cause: cause)
    }
}
