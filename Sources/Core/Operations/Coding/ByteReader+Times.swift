package import MillraceBasics
import MillraceLimiterCore

extension ByteReader {
    /// No window or block ends later. The time itself gains a nanosecond with each operation.
    package static let latestEnd: Int64 = Period.latestTime + Period.lengths.upperBound + 1 << 40

    package mutating func readTime() throws(DecodingFailure) -> Int64 {
        let time: Int64 = try read()
        guard (0...ByteReader.latestEnd).contains(time) else { throw DecodingFailure("no clock can show \(time)") }
        return time
    }
}
