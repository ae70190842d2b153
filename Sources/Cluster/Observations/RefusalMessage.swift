public import MillraceBasics
public import MillraceLimiterCore

/// A node's question about a key's last refusals, or another node's answer. No name of a key travels.
public enum RefusalMessage: Equatable, Sendable {
    case question(number: UInt64, [BucketID])
    /// Its times are relative to the moment at which it was sent.
    case answer(number: UInt64, [PastRefusal])

    /// The first byte of these messages. No other message between nodes begins with it.
    private static let format: UInt8 = 0x46
    /// A key has one identity of its own, and one for each plan and for the rule's own rate.
    private static let maximumIdentities: Int = Plan.maximumCount + 2

    public static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    public var bytes: [UInt8] {
        var writer = ByteWriter()
        writer.write(RefusalMessage.format)
        switch self {
        case .question(let number, let ids):
            writer.write(false)
            writer.write(number)
            writer.write(each: ids) { $0.write($1) }
        case .answer(let number, let refusals):
            writer.write(true)
            writer.write(number)
            writer.write(each: refusals) { $0.write($1) }
        }
        return writer.bytes
    }

    public init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes.dropFirst())
        let (isAnswer, number): (Bool, UInt64) = try (reader.readBool(), reader.read())
        if isAnswer {
            let refusals: [PastRefusal] = try reader.readEach(limit: PastRefusal.maximumCount, bytesEach: 3) {
                (reader: inout ByteReader) throws(DecodingFailure) -> PastRefusal in try reader.readRefusal()
            }
            self = .answer(number: number, refusals)
        } else {
            let ids: [BucketID] = try reader.readEach(limit: RefusalMessage.maximumIdentities, bytesEach: 16) {
                (reader: inout ByteReader) throws(DecodingFailure) -> BucketID in try reader.readBucketID()
            }
            self = .question(number: number, ids)
        }
        try reader.finish()
    }
}

extension ByteWriter {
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
        }
    }
}

extension ByteReader {
    fileprivate mutating func readRefusal() throws(DecodingFailure) -> PastRefusal {
        let (age, cost): (Int64, Int64) = try (readVarying(upTo: Period.latestTime), readVarying())
        let cause: PastRefusal.Cause =
            switch try read(UInt8.self) {
            case 0: .rate
            case 1: .block
            case 2: .room
            case 3: .quota(nil)
            case 4: .quota(try readPlainPeriod())
            case 5: .cap(try readPlainPeriod())
            case let kind: throw DecodingFailure("an unknown cause \(kind) of a refusal")
            }
        return PastRefusal(at: ClockTime(ns: -age), cost: cost, cause: cause)
    }
}
