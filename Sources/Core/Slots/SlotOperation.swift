public import MillraceBasics
public import MillraceLimiterCore

/// A caller's request for a slot, as it is in the log.
public struct SlotClaim: Hashable, Sendable {
    public var id: SlotID
    /// The rule by name. The version in force when the entry is applied sets the number of slots.
    public var rule: String
    /// The key's slots. All versions of a rule share them, even after the rule is deleted and added again.
    public var pool: BucketID
    /// A hash of the client's name. The clients of a key share its slots.
    public var client: UInt64
    public var weight: UInt8
    /// How long the slot can be kept without renewal, in nanoseconds.
    public var lease: Int64
    /// The process that has asked for it.
    public var origin: UInt64

    public init(
        id: SlotID, rule: String, pool: BucketID, client: (hash: UInt64, weight: UInt8), lease: Int64, origin: UInt64
    ) {
        self.id = id
        self.rule = rule
        self.pool = pool
        self.client = client.hash
        weight = client.weight
        self.lease = lease
        self.origin = origin
    }
}

/// A slot operation in the log. Each is safe to apply twice, because proposals may be repeated.
public enum SlotOperation: Hashable, Sendable {
    case take(SlotClaim)
    /// Restarts the lease.
    case renew(SlotID)
    /// Also withdraws a claim that waits.
    case giveBack(SlotID)
    /// The leader has found that the lease started by entry `since` has expired.
    case expire(SlotID, since: UInt64)
    /// The leader has found that the process with this incarnation is gone. This drops its waiting claims and frees the
    /// slots offered to it.
    case forget(origin: UInt64)

    /// The maximum number of operations in one log entry.
    public static let maximumPerEntry = 2_048
}

extension ByteWriter {
    package mutating func write(_ id: SlotID) {
        write(id.high)
        write(id.low)
    }

    package mutating func write(_ claim: SlotClaim) {
        write(claim.id)
        write(claim.rule)
        write(claim.pool)
        write(claim.client)
        write(claim.weight)
        write(claim.lease)
        write(claim.origin)
    }

    public mutating func write(_ operation: SlotOperation) {
        switch operation {
        case .take(let claim):
            write(UInt8(0))
            write(claim)
        case .renew(let id):
            write(UInt8(1))
            write(id)
        case .giveBack(let id):
            write(UInt8(2))
            write(id)
        case .expire(let id, let since):
            write(UInt8(3))
            write(id)
            write(since)
        case .forget(let origin):
            write(UInt8(4))
            write(origin)
        }
    }
}

extension ByteReader {
    package mutating func readSlotID() throws(DecodingFailure) -> SlotID {
        SlotID(high: try read(), low: try read())
    }

    package mutating func readSlotClaim() throws(DecodingFailure) -> SlotClaim {
        let claim = SlotClaim(
            id: try readSlotID(), rule: try readString(limit: Rule.maximumNameLength), pool: try readBucketID(),
            client: (hash: try read(), weight: try read()), lease: try read(), origin: try read())
        guard (1...Concurrency.maximumWeight).contains(Int(claim.weight)), Concurrency.leases.contains(claim.lease)
        else { throw DecodingFailure("a slot of weight \(claim.weight) and \(claim.lease) ns") }
        return claim
    }

    public mutating func readSlotOperation() throws(DecodingFailure) -> SlotOperation {
        switch try read(UInt8.self) {
        case 0: .take(try readSlotClaim())
        case 1: .renew(try readSlotID())
        case 2: .giveBack(try readSlotID())
        case 3: .expire(try readSlotID(), since: try read())
        case 4: .forget(origin: try read())
        case let kind: throw DecodingFailure("an unknown change \(kind) of slots")
        }
    }
}
