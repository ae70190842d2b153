/// The reason why bytes could not be decoded.
public struct DecodingFailure: Error, Equatable, CustomStringConvertible {
    public var description: String

    public init(_ description: String) { self.description = description }

    /// The error for stored data with an unknown format. It says what to do, which depends on whether the data or this
    /// program is older.
    public init(format: UInt8, of what: String, known: UInt8) {
        description =
            format > known
            ? "\(what) of format \(format) are not known to this version of Millrace: upgrade it"
            : "\(what) of format \(format) were written by an earlier version of Millrace, and this one reads format "
                + "\(known): run that version; a single node of a running cluster may be given an empty data folder "
                + "instead (docs/operating/upgrades.md)"
    }
}

/// Reads the values that ``ByteWriter`` wrote, and trusts nothing.
///
/// It checks every length against the rest of the input. So hostile bytes cause an error, never a trap or a large
/// allocation.
public struct ByteReader: Sendable {
    @usableFromInline let bytes: ArraySlice<UInt8>
    @usableFromInline var position: Int

    public init(_ bytes: some Collection<UInt8>) {
        self.init(slice: ArraySlice(bytes))
    }

    /// Reads from the array without copying it.
    public init(_ bytes: [UInt8]) {
        self.init(slice: bytes[...])
    }

    @inlinable public init(slice: ArraySlice<UInt8>) {
        self.bytes = slice
        position = slice.startIndex
    }

    /// The number of bytes that are left.
    @inlinable public var remaining: Int { bytes.endIndex - position }

    /// The number of bytes read so far.
    @inlinable public var consumed: Int { position - bytes.startIndex }

    @inlinable @inline(__always)
    public mutating func read<T: FixedWidthInteger>(_ type: T.Type = T.self) throws(DecodingFailure) -> T {
        let width = MemoryLayout<T>.size
        guard remaining >= width else { throw shortage(of: width) }
        let start = position - bytes.startIndex
        position += width
        return bytes.withUnsafeBufferPointer { buffer in
            T(littleEndian: UnsafeRawPointer(buffer.baseAddress!).loadUnaligned(fromByteOffset: start, as: T.self))
        }
    }

    /// Building the text where it is thrown would make each read too large to be inlined.
    @usableFromInline func shortage(of count: Int) -> DecodingFailure {
        DecodingFailure("\(count) bytes expected at offset \(consumed), \(remaining) left")
    }

    @inlinable @inline(__always)
    public mutating func readBool() throws(DecodingFailure) -> Bool {
        let byte: UInt8 = try read()
        guard byte <= 1 else { throw noFlag(byte) }
        return byte == 1
    }

    @usableFromInline func noFlag(_ byte: UInt8) -> DecodingFailure {
        DecodingFailure("a flag of 0 or 1 expected at offset \(consumed - 1), found \(byte)")
    }

    @inlinable public mutating func read(rawCount count: Int) throws(DecodingFailure) -> ArraySlice<UInt8> {
        guard count >= 0, count <= remaining else { throw shortage(of: count) }
        defer { position += count }
        return bytes[position..<position + count]
    }

    /// The same without a slice, whose reference would have to be counted.
    @inlinable @inline(__always)
    package mutating func read<Result>(rawCount count: Int, _ body: (UnsafeRawBufferPointer) -> Result)
        throws(DecodingFailure) -> Result
    {
        guard count >= 0, count <= remaining else { throw shortage(of: count) }
        defer { position += count }
        return bytes.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[consumed..<consumed + count])) }
    }

    /// Reads a `UInt32` count and then that many bytes.
    @inlinable public mutating func readCounted(limit: Int = .max) throws(DecodingFailure) -> ArraySlice<UInt8> {
        let count = try readCount(limit: limit, bytesEach: 1)
        return try read(rawCount: count)
    }

    public mutating func readString(limit: Int = .max) throws(DecodingFailure) -> String {
        let start = consumed
        let utf8 = try readCounted(limit: limit)
        guard let string = String(validating: utf8, as: UTF8.self) else {
            throw DecodingFailure("text at offset \(start) is not UTF-8")
        }
        return string
    }

    /// Reads a `UInt32` count of elements that take at least `bytesEach` bytes each.
    @inlinable public mutating func readCount(limit: Int = .max, bytesEach: Int) throws(DecodingFailure) -> Int {
        let count = Int(try read(UInt32.self))
        // Divide instead of multiplying, because the product could overflow.
        guard count <= limit, count <= remaining / max(1, bytesEach) else {
            throw DecodingFailure("a count of \(count) at offset \(consumed - 4) is beyond its limit or the input")
        }
        return count
    }

    /// Reads a `UInt32` count, and then that many elements with `body`.
    @inlinable public mutating func readEach<Element>(
        limit: Int = .max, bytesEach: Int, _ body: (inout ByteReader) throws(DecodingFailure) -> Element
    ) throws(DecodingFailure) -> [Element] {
        let count = try readCount(limit: limit, bytesEach: bytesEach)
        var elements: [Element] = []
        elements.reserveCapacity(count)
        for _ in 0..<count { elements.append(try body(&self)) }
        return elements
    }

    /// Throws if there are bytes left. That means that writer and reader disagree about the format.
    @inlinable public func finish() throws(DecodingFailure) {
        guard remaining == 0 else { throw DecodingFailure("\(remaining) extra bytes at offset \(consumed)") }
    }
}
