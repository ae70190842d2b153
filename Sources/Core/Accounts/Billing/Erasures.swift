import MillraceBasics
import MillraceLimiterCore

/// When keys with credits were erased. A turn that is given up brings its credits back, and must not give them to a new
/// key of the same name.
struct Erasures: Sendable {
    private var times: ShardedTable<Int64> = ShardedTable()

    /// By then, no turn from before can be given up.
    private static let life: Int64 = 2 * Rule.maximumDelay

    var count: Int { times.count }

    mutating func note(_ account: BucketID, at clock: ClusterClock) { times.set(account, to: clock.time) }

    /// Whether a key was erased after this time.
    func has(_ account: BucketID, after time: Int64, at clock: ClusterClock) -> Bool {
        times[account].map { time < $0 && !Erasures.isOver($0, at: clock) } ?? false
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        times.sweep(steps, where: { Erasures.isOver($0, at: clock) }) { _ in }
    }

    private static func isOver(_ time: Int64, at clock: ClusterClock) -> Bool { clock.time - time > life }

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        writer.write(times, where: { !Erasures.isOver($0, at: clock) }) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 24, for: &times)) {
            try times.set(reader.readBucketID(), to: reader.readTime())
        }
    }
}
