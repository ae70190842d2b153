import MillraceBasics
import MillraceLimiterCore

/// The holders that were refused by one key's rate in the last second. They share the rate by weight
/// (design, "In the log").
///
/// Each has a score: the virtual time that it has got, divided by its weight. If two holders of weight 1 have got 30
/// and 10 tokens, then 20 tokens are closed to the first, but at most half of the bucket. So the second finds tokens
/// first, and no refill is lost.
struct Shares: Sendable {
    struct Member: Sendable {
        var holder: UInt64
        var weight: Int64
        var score: Int64
        /// When the holder's last refusal was noted.
        var shortAt: Int64
    }

    private(set) var members: [Member] = []

    /// Further holders compete without a share.
    private static let maximumMembers: Int = 256
    /// A holder that was not refused for so long has all that it wants, in nanoseconds.
    private static let presence: Int64 = 1_000_000_000

    /// The part of a bucket with this `room` that a holder cannot use.
    func closed(to holder: UInt64, room: Int64) -> Int64 {
        guard members.count > 1, let own = members.first(where: { $0.holder == holder }) else { return 0 }
        return min(room / 2, (Amount(own.score - lowest) * own.weight).value)
    }

    private var lowest: Int64 { members.lazy.map(\.score).min() ?? 0 }

    /// Counts virtual time that a holder has got, or has returned if that is negative.
    mutating func count(_ time: Int64, for holder: UInt64) {
        guard let at = members.firstIndex(where: { $0.holder == holder }) else { return }
        members[at].score = min(Limit.maximumTolerance, members[at].score + time / members[at].weight)
        let floor: Int64 = lowest
        for i in members.indices { members[i].score = min(Limit.maximumTolerance, members[i].score - floor) }
    }

    /// Notes that a holder was refused. Returns false if nothing has changed, so that the log need not hear of it.
    mutating func noteShort(_ holder: UInt64, weight: Int64, at now: Int64) -> Bool {
        guard let at = members.firstIndex(where: { $0.holder == holder }) else {
            guard members.count < Shares.maximumMembers else { return false }
            members.append(Member(holder: holder, weight: weight, score: lowest, shortAt: now))
            return true
        }
        guard now - members[at].shortAt > Shares.presence / 4 else { return false }
        members[at].shortAt = now
        return true
    }

    mutating func dropSatisfied(at now: Int64) {
        guard members.contains(where: { now - $0.shortAt > Shares.presence }) else { return }
        members.removeAll { now - $0.shortAt > Shares.presence }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(each: members) { writer, member in
            writer.write(member.holder)
            for number in [member.weight - 1, member.score, member.shortAt] { writer.write(varying: number) }
        }
    }
}

extension Shares {
    init(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: Shares.maximumMembers, bytesEach: 11)) {
            members.append(
                try Member(
                    holder: reader.read(), weight: reader.readVarying(upTo: Int64(UInt8.max)) + 1,
                    score: reader.readVarying(upTo: Limit.maximumTolerance), shortAt: reader.readVarying()))
        }
    }
}
