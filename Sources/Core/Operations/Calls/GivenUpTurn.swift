package import MillraceBasics
package import MillraceLimiterCore

/// Says that one caller no longer waits for the turn of a call.
public struct GivenUpTurn: Hashable, Sendable {
    /// What a call has taken.
    package struct Tokens: Hashable, Sendable {
        /// Those of its rate, under the id of its turn.
        package var rate: Reserved
        package var quotas: AccountReturn?

        package init(rate: Reserved, quotas: AccountReturn?) { (self.rate, self.quotas) = (rate, quotas) }
    }

    /// The call's idempotency key. Only nodes of 0.3.0 give up a call that has one. A call without one has had no other
    /// caller.
    package let key: IdempotencyKey?
    package let account: BucketID
    /// The call's ``AccountAnswer/firstResult``.
    package let due: UInt64
    /// Only the node of the first caller knows them.
    package var tokens: Tokens?
    /// The cluster's time in its node's replica when that stopped; 0 if its caller has disconnected.
    package var stoppedAt: Int64 = 0

    package init(_ key: IdempotencyKey?, of account: BucketID, due: UInt64) {
        (self.key, self.account, self.due) = (key, account, due)
    }

    /// Whether the log has given the turn. Then its rate is named by the key's account, and not by an owner's bucket.
    package var isInLog: Bool { tokens?.rate.parts.first?.rate?.bucket == account }

    /// Whether an embedded client may send it. Its rate then gets back only a turn that the owner knows by its id.
    var isOfClient: Bool {
        guard let tokens else { return stoppedAt == 0 }
        let parts: [Reserved.Part] = tokens.rate.parts
        return stoppedAt == 0 && parts.count == 1 && parts[0].rate?.takenAt == .never && parts[0].rate?.drainTime == 0
            && parts[0].watchedKey.isEmpty && parts[0].limits == nil && parts[0].counters.isEmpty
            && tokens.quotas.map { AccountOperation.putBack($0).isOfClient } != false
    }
}

extension ByteWriter {
    package mutating func write(_ turn: GivenUpTurn) {
        write(turn.key != nil)
        turn.key?.encode(into: &self)
        write(turn.account)
        write(turn.due)
        write(turn.tokens)
        write(varying: turn.stoppedAt)
    }

    package mutating func write(_ tokens: GivenUpTurn.Tokens?) {
        write(tokens != nil)
        guard let tokens else { return }
        write(tokens.rate)
        write(tokens.quotas != nil)
        if let quotas = tokens.quotas { write(quotas) }
    }
}

extension ByteReader {
    package mutating func readGivenUpTurn() throws(DecodingFailure) -> GivenUpTurn {
        let key: IdempotencyKey? = try readBool() ? IdempotencyKey(from: &self) : nil
        var turn = GivenUpTurn(key, of: try readBucketID(), due: try read())
        (turn.tokens, turn.stoppedAt) = (try readTokensOfTurn(), try readVarying(upTo: .max))
        return turn
    }

    package mutating func readTokensOfTurn() throws(DecodingFailure) -> GivenUpTurn.Tokens? {
        guard try readBool() else { return nil }
        return GivenUpTurn.Tokens(rate: try readReserved(), quotas: try readBool() ? readReturn(kind: read()) : nil)
    }
}
