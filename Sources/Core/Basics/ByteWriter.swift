/// Appends fixed-width little-endian values to a growing byte array.
///
/// All our formats (log records, log entries, snapshots and messages) are written with this type and read with
/// ``ByteReader``. So the byte order and the widths are decided in one place.
public struct ByteWriter: Sendable {
    /// The bytes written so far.
    @inlinable public var bytes: [UInt8] { storage }

    @usableFromInline var storage: [UInt8]

    /// An empty writer with room for `capacity` bytes before the first reallocation.
    public init(capacity: Int = 256) {
        storage = []
        storage.reserveCapacity(capacity)
    }

    /// The number of bytes written so far.
    @inlinable public var count: Int { storage.count }

    @inlinable public mutating func write(_ value: UInt8) { storage.append(value) }

    @inlinable public mutating func write(_ value: Bool) { storage.append(value ? 1 : 0) }

    @inlinable public mutating func write<T: FixedWidthInteger>(_ value: T) {
        // This is one store, while `append(contentsOf:)` is a call and a copy. It is twice as fast, which matters for
        // snapshots.
        storage.append(addingCapacity: MemoryLayout<T>.size) { span in
            span.withUnsafeMutableBufferPointer { buffer, initialized in
                UnsafeMutableRawPointer(buffer.baseAddress! + initialized)
                    .storeBytes(of: value.littleEndian, as: T.self)
                initialized += MemoryLayout<T>.size
            }
        }
    }

    /// Writes bytes without their count. The reader must know how many there are.
    @inlinable public mutating func write(raw value: some Collection<UInt8>) { storage.append(contentsOf: value) }

    /// Writes a `UInt32` count and the bytes.
    @inlinable public mutating func write(counted value: some Collection<UInt8>) {
        write(UInt32(value.count))
        storage.append(contentsOf: value)
    }

    /// Writes a `UInt32` count of UTF-8 bytes and the bytes.
    public mutating func write(_ value: String) { write(counted: value.utf8) }

    /// Writes a `UInt32` count, and then each element with `body`.
    @inlinable public mutating func write<Element>(
        each elements: some Collection<Element>, _ body: (inout ByteWriter, Element) -> Void
    ) {
        write(UInt32(elements.count))
        for element in elements { body(&self, element) }
    }

    /// Replaces four bytes at `offset`. Use it for a length that is known only later.
    public mutating func patch(_ value: UInt32, at offset: Int) {
        for i in 0..<4 { storage[offset + i] = UInt8(truncatingIfNeeded: value >> (8 * UInt32(i))) }
    }

    /// The CRC-32C of the bytes in `range`, continuing from `seed`.
    ///
    /// Do not use a slice of ``bytes`` instead. If it still exists at the next write, that write copies all bytes.
    public func checksum(_ range: Range<Int>, continuing seed: UInt32 = 0) -> UInt32 {
        CRC32C.checksum(bytes[range], continuing: seed)
    }
}
