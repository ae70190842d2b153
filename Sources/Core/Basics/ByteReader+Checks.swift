extension ByteReader {
    /// Reads a value that is written only if it differs from `defaultValue`. This way, each message has one encoding.
    @inlinable package mutating func read<T: FixedWidthInteger>(
        _ type: T.Type, otherThan defaultValue: T
    ) throws(DecodingFailure) -> T {
        let value = try read(T.self)
        guard value != defaultValue else {
            throw DecodingFailure(
                "\(defaultValue) at offset \(consumed - MemoryLayout<T>.size) is the default and must be omitted")
        }
        return value
    }

    /// Makes the same checks as ``readCount(limit:bytesEach:)``, for a count that was written with fewer bytes.
    package func check(_ count: Int, limit: Int, bytesEach: Int) throws(DecodingFailure) {
        guard count <= limit, count * bytesEach <= remaining else {
            throw DecodingFailure("a count of \(count) before offset \(consumed) is beyond its limit or the input")
        }
    }
}
