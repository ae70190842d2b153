public import MillraceBasics
public import MillraceLimiterCore

/// A message that tells other nodes the request rate of this node's data planes for each bucket.
///
///     format   UInt8    ``format``, which no other message between nodes begins with
///     count    UInt32   the number of buckets
///     buckets           the id (two UInt64) and the requests per second (a Double's bits), for each
public struct DemandNotice: Equatable, Sendable {
    public struct Item: Equatable, Sendable {
        public var bucket: BucketID
        /// Requests per second; 0 if the node no longer has data planes for this bucket.
        public var demand: Double

        public init(bucket: BucketID, demand: Double) {
            self.bucket = bucket
            self.demand = demand
        }
    }

    public var items: [Item]

    /// The maximum number of buckets in a notice. Further ones wait for the next.
    public static let maximumItems = 4_096
    /// The first byte of a notice.
    private static let format: UInt8 = 0x51

    public init(_ items: [Item]) { self.items = items }

    /// Whether a message between nodes is a notice.
    public static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    public var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 5 + 24 * items.count)
        writer.write(DemandNotice.format)
        writer.write(each: items) { writer, item in
            writer.write(item.bucket.high)
            writer.write(item.bucket.low)
            writer.write(item.demand.bitPattern)
        }
        return writer.bytes
    }

    public init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes)
        guard try reader.read(UInt8.self) == DemandNotice.format else { throw DecodingFailure("not a demand notice") }
        items = try reader.readEach(limit: DemandNotice.maximumItems, bytesEach: 24) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Item in
            let bucket = BucketID(high: try reader.read(), low: try reader.read())
            let demand = Double(bitPattern: try reader.read())
            guard demand.isFinite, demand.sign == .plus else { throw DecodingFailure("a demand of \(demand)") }
            return Item(bucket: bucket, demand: demand)
        }
        try reader.finish()
    }
}
