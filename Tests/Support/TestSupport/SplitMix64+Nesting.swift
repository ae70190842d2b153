package import MillraceBasics

extension SplitMix64 {
    /// Repeats the text from one opening bracket to a later one, so that values stand within values. A parser that
    /// calls itself for each level runs out of stack.
    ///
    /// - Parameter maximumBytes: how many bytes may be added.
    package mutating func nest(_ bytes: inout [UInt8], adding maximumBytes: Int) {
        let openings = bytes.indices.filter { bytes[$0] == UInt8(ascii: "{") || bytes[$0] == UInt8(ascii: "[") }
        guard openings.count > 1 else { return }
        let first = below(openings.count - 1)
        let level = bytes[openings[first]..<openings[first + 1 + below(openings.count - first - 1)]]
        var closings: [UInt8] = []
        for byte in level {
            switch byte {
            case UInt8(ascii: "{"): closings.append(UInt8(ascii: "}"))
            case UInt8(ascii: "["): closings.append(UInt8(ascii: "]"))
            case UInt8(ascii: "}"), UInt8(ascii: "]"): _ = closings.popLast()
            default: break
            }
        }
        let levels = (maximumBytes / (level.count + closings.count)) >> below(12)
        bytes.insert(contentsOf: repeatElement(level, count: levels).joined(), at: openings[first])
        if chance(oneIn: 2) { bytes += repeatElement(closings.reversed(), count: levels).joined() }
    }
}
