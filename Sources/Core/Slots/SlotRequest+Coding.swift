public import MillraceBasics
import MillraceLimiterCore

// The bytes of requests for slots and of their answers, as embedded clients and their nodes exchange them.

extension ByteWriter {
    public mutating func write(_ request: SlotRequest) {
        write(request.id)
        switch request {
        case .take(_, let rule, let key, let client, let wait):
            write(UInt8(0))
            write(rule)
            write(counted: key)
            write(client)
            write(wait)
        case .renew: write(UInt8(1))
        case .giveBack: write(UInt8(2))
        }
    }

    public mutating func write(_ answer: SlotAnswer) {
        switch answer {
        case .granted(let slot, let generation, let lease, _):
            write(UInt8(0))
            write(UInt32(slot))
            write(generation)
            write(lease)
        case .refused(let refusal):
            write(UInt8(1))
            write(refusal.rawValue)
        case .givenBack: write(UInt8(2))
        case .unknown: write(UInt8(3))
        case .unavailable(let cause):
            write(UInt8(4))
            write(cause.rawValue)
        }
    }
}

extension ByteReader {
    public mutating func readSlotRequest() throws(DecodingFailure) -> SlotRequest {
        let id = try readSlotID()
        switch try read(UInt8.self) {
        case 0:
            return .take(
                id, rule: try readString(limit: Rule.maximumNameLength),
                key: Array(try readCounted(limit: Rule.maximumKeyBytes)),
                client: try readString(limit: Concurrency.maximumClientBytes), wait: try read())
        case 1: return .renew(id)
        case 2: return .giveBack(id)
        case let kind: throw DecodingFailure("an unknown request \(kind) for a slot")
        }
    }

    public mutating func readSlotAnswer() throws(DecodingFailure) -> SlotAnswer {
        switch try read(UInt8.self) {
        case 0:
            let slot = try read(UInt32.self)
            return .granted(slot: Int(slot), generation: try read(), lease: try read())
        case 1:
            guard let refusal = SlotRefusal(rawValue: try read()) else { throw DecodingFailure("an unknown refusal") }
            return .refused(refusal)
        case 2: return .givenBack
        case 3: return .unknown
        case 4:
            guard let cause = Decision.Cause(rawValue: try read()) else { throw DecodingFailure("an unknown cause") }
            return .unavailable(cause)
        case let kind: throw DecodingFailure("an unknown answer \(kind) about a slot")
        }
    }
}
