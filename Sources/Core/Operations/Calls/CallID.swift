package import MillraceBasics
package import MillraceLimiterCore

/// The idempotency key of a call, as an operation carries it to the log.
public struct CallID: Hashable, Sendable, BitwiseCopyable {
    /// What the log does if it does not know the key.
    package enum Use: UInt8, Sendable, BitwiseCopyable {
        case check
        /// It remembers the key if the operation passes.
        case record
        /// It answers `idsFull`. The proposing node has found no memory for the key.
        case refuse
    }

    package let key: IdempotencyKey
    /// A hash of what the call asks for. A repeat must have the same.
    package private(set) var fingerprint: UInt64
    package var use: Use = .record
    /// The ``Attempt/bits`` of an acquire's or a reservation's invocation; 0 if it cannot be undone.
    package var attempt: UInt32 = 0
    /// The number that its node has given this one attempt; 0 if it cannot be withdrawn. See ``Withdrawal``.
    package var serial: UInt32 = 0
    /// The reservation that the call makes; 0 if it makes none.
    package private(set) var reservation: UInt64 = 0

    private enum Kind: UInt64 { case take, charge, reserve, end, change }

    private init(_ key: IdempotencyKey, _ kind: Kind, _ absorb: (inout SipState) -> Void) {
        var state = SipState((key.high, kind.rawValue))
        absorb(&state)
        (self.key, fingerprint) = (key, state.finish64())
    }

    /// Nil if the request has no key. A repeat may name another plan, priority, wait or life.
    package init?(of request: borrowing PendingRequest) {
        guard let key = request.idempotencyKey else { return nil }
        let kind: Kind =
            switch request.joint?.kind {
            case .end?, .progress?, .renew?: .end
            case .reserve?: .reserve
            case .charge?: .charge
            case .acquire?, .undo?, nil: request.purpose == .charge ? .charge : .take
            }
        self.init(key, kind, of: request)
    }

    /// The ids that the call of an undo may have had. An undo does not say whether that was a reservation.
    package static func candidates(forUndo request: borrowing PendingRequest) -> (acquire: CallID, reservation: CallID)
    {
        var reservation = CallID(request.idempotencyKey!, .reserve, of: request)
        reservation.reservation = .max
        return (CallID(request.idempotencyKey!, .take, of: request), reservation)
    }

    private init(_ key: IdempotencyKey, _ kind: Kind, of request: borrowing PendingRequest) {
        let (joint, cost) = (request.joint, request.cost)
        self.init(key, kind) { state in
            guard let joint else { return state.absorb(UInt64(bitPattern: cost)) }
            if case .end(let id, let actual) = joint.kind {
                state.absorb(id)
                for number in actual.list.map({ [Int64($0.count)] + $0 }) ?? [actual[0]] {
                    state.absorb(UInt64(bitPattern: number))
                }
            }
            for permit in joint.permits {
                state.absorb(UInt64(bitPattern: permit.cost))
                // The account of a single permit is part of what the key is remembered under.
                guard joint.permits.count > 1, case let name = permit.key else { continue }
                state.absorb(permit.bucket.ruleHash)
                state.absorb(name.span.bytes)
            }
        }
        if case .reserve(let id, _, _)? = joint?.kind { reservation = id }
        if kind == .take || kind == .reserve { attempt = request.attempt?.bits ?? 0 }
    }

    /// The id of an operator's request, whose changes have these bytes.
    package init(_ key: IdempotencyKey, ofChanges bytes: [UInt8]) {
        self.init(key, .change) { $0.absorb(bytes.span.bytes) }
    }

    package func encode(into writer: inout ByteWriter) {
        key.encode(into: &writer)
        writer.write(fingerprint)
        let names: UInt8 = (serial == 0 ? 0 : 16) | (attempt == 0 ? 0 : 8)
        writer.write(names | use.rawValue << 1 | (reservation == 0 ? 0 : 1))
        if reservation != 0 { writer.write(reservation) }
        if attempt != 0 { writer.write(attempt) }
        if serial != 0 { writer.write(serial) }
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        (key, fingerprint) = (try IdempotencyKey(from: &reader), try reader.read())
        let bits: UInt8 = try reader.read()
        guard let known = Use(rawValue: (bits & ~24) >> 1) else { throw DecodingFailure("an unknown use of an id") }
        use = known
        if bits & 1 == 1 { reservation = try reader.read(UInt64.self, otherThan: 0) }
        if bits & 8 != 0 { attempt = try reader.read(UInt32.self, otherThan: 0) }
        if bits & 16 != 0 { serial = try reader.read(UInt32.self, otherThan: 0) }
    }
}
