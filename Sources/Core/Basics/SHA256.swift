/// SHA-256 (FIPS 180-4). The replicated state and embedded clients need it, and neither links a library for it.
package enum SHA256 {
    private static let initial: [UInt32] = fractions(ofRoot: 2, count: 8)
    private static let constants: [UInt32] = fractions(ofRoot: 3, count: 64)

    /// The first 32 bits after the point in these roots of the first primes.
    private static func fractions(ofRoot degree: Int, count: Int) -> [UInt32] {
        (2...311).filter { number in (2..<number).allSatisfy { number % $0 != 0 } }.prefix(count).map { prime in
            var root: UInt128 = 0
            for bit in (0..<36).reversed() {
                let tried: UInt128 = root | 1 << bit
                if repeatElement(tried, count: degree).reduce(1, *) <= UInt128(prime) << (32 * degree) { root = tried }
            }
            return UInt32(truncatingIfNeeded: root)
        }
    }

    /// The eight words of the hash.
    package static func hash(_ message: UnsafeRawBufferPointer) -> [UInt32] {
        var state: [UInt32] = initial
        let length: Int = (message.count + 72) / 64 * 64
        func padded(_ at: Int) -> UInt32 {
            if at < message.count { return UInt32(message[at]) }
            return at == message.count
                ? 0x80 : UInt32(truncatingIfNeeded: (8 * message.count) >> (8 * (length - 1 - at))) & 0xFF
        }
        for start in stride(from: 0, to: length, by: 64) {
            var words = InlineArray<64, UInt32>(repeating: 0)
            for i in 0..<64 { words[i / 4] = words[i / 4] << 8 | padded(start + i) }
            absorb(&words, into: &state)
        }
        return state
    }

    /// The first 16 words are those of the block.
    private static func absorb(_ words: inout InlineArray<64, UInt32>, into state: inout [UInt32]) {
        func rotated(_ word: UInt32, _ bits: UInt32) -> UInt32 { word &>> bits | word &<< (32 &- bits) }
        for i in 16..<64 {
            let (early, late): (UInt32, UInt32) = (words[i - 15], words[i - 2])
            let first: UInt32 = rotated(early, 7) ^ rotated(early, 18) ^ (early >> 3)
            let second: UInt32 = rotated(late, 17) ^ rotated(late, 19) ^ (late >> 10)
            words[i] = words[i - 16] &+ first &+ words[i - 7] &+ second
        }
        var (a, b, c, d, e, f, g, h) = (state[0], state[1], state[2], state[3], state[4], state[5], state[6], state[7])
        for (i, constant) in constants.enumerated() {
            let choice: UInt32 = (e & f) ^ (~e & g)
            let majority: UInt32 = (a & b) ^ (a & c) ^ (b & c)
            let mixedE: UInt32 = rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)
            let mixedA: UInt32 = rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)
            let sum: UInt32 = h &+ mixedE &+ choice &+ constant &+ words[i]
            (h, g, f, e, d, c, b, a) = (g, f, e, d &+ sum, c, b, a, sum &+ mixedA &+ majority)
        }
        for (i, word) in [a, b, c, d, e, f, g, h].enumerated() { state[i] &+= word }
    }
}
