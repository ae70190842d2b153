/// Sizes and limits of a log.
public struct LogOptions: Equatable, Sendable {
    /// The smallest ``segmentBytes`` that makes sense.
    public static let minimumSegmentBytes = 512

    /// The size of a new segment file, in bytes: a multiple of 8, at most 1 GiB. It may change between starts.
    public var segmentBytes: Int
    /// The maximum number of batches that wait for the disk. One more is refused with ``WALError/queueFull(_:)``.
    public var queueBatchLimit: Int
    /// The maximum number of bytes that wait for the disk. A single batch may be larger.
    public var queueByteLimit: Int
    /// How many bytes of a new segment or of a snapshot are written at a time. A batch never waits for more than that.
    public var stepBytes: Int

    /// The defaults suit a log with small entries.
    public init(
        segmentBytes: Int = 16 << 20, queueBatchLimit: Int = 4096, queueByteLimit: Int = 64 << 20,
        stepBytes: Int = 1 << 20
    ) {
        precondition(
            segmentBytes >= Self.minimumSegmentBytes && segmentBytes <= 1 << 30 && segmentBytes % 8 == 0,
            "segmentBytes must be a multiple of 8 from \(Self.minimumSegmentBytes) to 1 GiB, not \(segmentBytes)")
        precondition(queueBatchLimit > 0 && queueByteLimit > 0 && stepBytes > 0, "limits must be positive")
        self.segmentBytes = segmentBytes
        self.queueBatchLimit = queueBatchLimit
        self.queueByteLimit = queueByteLimit
        self.stepBytes = stepBytes
    }

    /// The maximum size of an entry's payload, in bytes. An entry must fit into one segment.
    public var entryByteLimit: Int { segmentBytes - SegmentStart.maximumRecordSize - 2 * RecordHeader.size }
}
