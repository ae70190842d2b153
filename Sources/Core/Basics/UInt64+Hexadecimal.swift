extension UInt64 {
    /// The number in hexadecimal, padded with leading zeros to `digits` digits.
    package func hexadecimal(digits: Int = 16) -> String {
        let count: Int = Swift.max(1, digits, 16 - leadingZeroBitCount / 4)
        return String(unsafeUninitializedCapacity: count) { text in
            for i in 0..<count {
                let digit = UInt8(self >> (4 * (count - 1 - i)) & 15)
                text[i] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
            }
            return count
        }
    }
}
