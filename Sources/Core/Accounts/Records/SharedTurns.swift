import MillraceTables
import MillraceBasics
import MillraceLimiterCore

/// The turns that have had several callers, because a call was repeated. Any other turn has one caller.
struct SharedTurns: Sendable {
    /// The identity under which a call is remembered, and its turn. A key that has expired may serve a second call
    /// while the first one waits.
    struct Name: Sendable {
        var call: BucketID
        var due: UInt64

        fileprivate var id: BucketID { BucketID(high: call.high, low: call.low ^ due) }
    }

    private struct Turn: Sendable {
        var name: Name
        /// Those that still wait, and those that were served.
        var callers: Int64
        /// A steady time after its due time.
        var until: Int64
        /// Set once the first caller has left.
        var tokens: GivenUpTurn.Tokens?

        /// Whether nobody can give it up any more.
        func isOver(at clock: ClusterClock, ids: RememberedCalls) -> Bool {
            until <= clock.steady && ids.entry(name.call, at: clock)?.result != name.due
        }
    }

    private var turns: ShardedTable<Turn> = ShardedTable()

    /// How far the cluster's time may fall behind its steady time during a wait, in nanoseconds.
    private static let margin: Int64 = 60_000_000_000

    var count: Int { turns.count }

    private func turn(_ name: Name, at clock: ClusterClock, ids: RememberedCalls) -> Turn? {
        turns[name.id].flatMap { $0.isOver(at: clock, ids: ids) ? nil : $0 }
    }

    /// Adds a caller.
    mutating func join(_ name: Name, at clock: ClusterClock, ids: RememberedCalls) {
        let wait: Int64 = min(max(0, Int64(clamping: name.due) - clock.time), Rule.maximumDelay)
        var turn: Turn =
            turn(name, at: clock, ids: ids) ?? Turn(name: name, callers: 1, until: clock.steady + wait + Self.margin)
        turn.callers += 1
        turns.set(name.id, to: turn)
    }

    /// Removes a caller. Returns the turn's tokens if that was the last one.
    mutating func leave(
        _ name: Name, with tokens: GivenUpTurn.Tokens?, at clock: ClusterClock, ids: RememberedCalls
    ) -> GivenUpTurn.Tokens? {
        guard var turn = turn(name, at: clock, ids: ids) else { return tokens }
        (turn.callers, turn.tokens) = (turn.callers - 1, turn.tokens ?? tokens)
        turns.set(name.id, to: turn.callers > 0 ? turn : nil)
        return turn.callers > 0 ? nil : turn.tokens
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock, ids: RememberedCalls) {
        turns.sweep(steps, where: { $0.isOver(at: clock, ids: ids) }, removed: { _ in })
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock, ids: RememberedCalls) {
        writer.write(turns, where: { !$0.isOver(at: clock, ids: ids) }) { writer, turn in
            writer.write(turn.name.due)
            writer.write(varying: turn.callers)
            writer.write(turn.until)
            writer.write(turn.tokens)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 34, for: &turns)) {
            let (id, due): (BucketID, UInt64) = (try reader.readBucketID(), try reader.read())
            try turns.set(
                id,
                to: Turn(
                    name: Name(call: BucketID(high: id.high, low: id.low ^ due), due: due),
                    callers: reader.readVarying(upTo: 1 << 62), until: reader.read(), tokens: reader.readTokensOfTurn())
            )
        }
    }
}
