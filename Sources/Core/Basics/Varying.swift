// Numbers that are usually small, in LEB128: seven bits in each byte, the lowest first.

extension ByteWriter {
    /// Writes a number that is not negative.
    @inlinable @inline(__always)
    package mutating func write(varying number: Int64) {
        if (0..<0x80).contains(number) { write(UInt8(number)) } else { write(long: number) }
    }

    @usableFromInline mutating func write(long number: Int64) {
        precondition(number >= 0, "\(number) is negative")
        var rest: Int64 = number
        while rest >= 0x80 {
            write(UInt8(rest & 0x7F) | 0x80)
            rest >>= 7
        }
        write(UInt8(rest))
    }
}

extension ByteReader {
    /// Reads a number from 0 to `maximum`.
    @inlinable @inline(__always)
    package mutating func readVarying(upTo maximum: Int64 = .max) throws(DecodingFailure) -> Int64 {
        let first = Int64(try read(UInt8.self))
        if first < 0x80, first <= maximum { return first }
        position -= 1
        return try readLong(upTo: maximum)
    }

    @usableFromInline mutating func readLong(upTo maximum: Int64) throws(DecodingFailure) -> Int64 {
        var number: Int64 = 0
        for shift in stride(from: 0, to: 63, by: 7) {
            let byte: UInt8 = try read()
            number |= Int64(byte & 0x7F) << shift
            guard byte < 0x80 else { continue }
            // Each number has one encoding.
            guard number <= maximum, byte != 0 || shift == 0 else { break }
            return number
        }
        throw DecodingFailure("the number before offset \(consumed) is invalid")
    }
}
