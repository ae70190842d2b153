package import MillraceBasics

extension SplitMix64 {
    /// Changes one to three places of an encoded message. Most changes put an extreme number where a field could be.
    package mutating func change(_ bytes: inout [UInt8]) {
        for _ in 0...below(3) where !bytes.isEmpty {
            let at = below(bytes.count)
            switch below(8) {
            case 0: bytes[at] = UInt8(truncatingIfNeeded: next())
            case 1: bytes[at] ^= 1 << UInt8(below(8))
            case 2: bytes.remove(at: at)
            case 3: bytes.insert(number(), at: at)
            case 4: overwrite(&bytes, at: at, with: number(UInt32.self))
            default:
                // A number next to a power of two.
                let edge = UInt64(1) << UInt64(below(64))
                overwrite(&bytes, at: at, with: chance(oneIn: 2) ? edge : edge - 1)
            }
        }
    }

    private func overwrite(_ bytes: inout [UInt8], at start: Int, with number: some FixedWidthInteger) {
        var rest = number
        for place in start..<min(bytes.count, start + number.bitWidth / 8) {
            bytes[place] = UInt8(truncatingIfNeeded: rest)
            rest >>= 8
        }
    }
}
