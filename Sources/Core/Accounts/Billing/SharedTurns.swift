import Basics
import LimiterCore

/// The turns that several callers wait for, because a call was repeated. Any other turn has one caller.
struct SharedTurns: Sendable {
    private struct Turn: Sendable {
        var callers: Int64
        /// The steady time at which it is forgotten.
        var until: Int64
        /// Set once the first caller has left.
        var tokens: GivenUpTurn.Tokens?
    }

    private var turns: ShardedTable<Turn> = ShardedTable()

    /// How long a turn is kept after it has come, in nanoseconds. No operation on it is that late.
    private static let margin: Int64 = 60_000_000_000

    var count: Int { turns.count }

    private func turn(_ id: BucketID, at clock: ClusterClock) -> Turn? {
        turns[id].flatMap { $0.until > clock.steady ? $0 : nil }
    }

    /// Adds a caller to a turn that comes in `wait` nanoseconds.
    mutating func join(_ id: BucketID, wait: Int64, at clock: ClusterClock) {
        var turn: Turn = turn(id, at: clock) ?? Turn(callers: 1, until: clock.steady + wait + Self.margin)
        turn.callers += 1
        turns.set(id, to: turn)
    }

    /// Removes a caller. Returns the turn's tokens if that was the last one.
    mutating func leave(_ id: BucketID, with tokens: GivenUpTurn.Tokens?, at clock: ClusterClock) -> GivenUpTurn.Tokens?
    {
        guard var turn = turn(id, at: clock) else { return tokens }
        (turn.callers, turn.tokens) = (turn.callers - 1, turn.tokens ?? tokens)
        turns.set(id, to: turn.callers > 0 ? turn : nil)
        return turn.callers > 0 ? nil : turn.tokens
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        turns.sweep(steps, where: { $0.until <= clock.steady }, removed: { _ in })
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        writer.write(turns, where: { $0.until > clock.steady }) { writer, turn in
            writer.write(varying: turn.callers)
            writer.write(turn.until)
            writer.write(turn.tokens)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 26, for: &turns)) {
            try turns.set(
                reader.readBucketID(),
                to: Turn(
                    callers: reader.readVarying(upTo: 1 << 62), until: reader.read(), tokens: reader.readTokensOfTurn())
            )
        }
    }
}
