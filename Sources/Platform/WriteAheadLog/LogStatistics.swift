/// Figures about a log since it was opened, for metrics.
public struct LogStatistics: Equatable, Sendable {
    /// Batches written.
    public var batches: UInt64 = 0
    /// Groups of batches that were written together, and synced together if needed.
    public var groups: UInt64 = 0
    /// Bytes written to segments.
    public var bytes: UInt64 = 0
    /// Syncs that batches waited for.
    public var syncs: UInt64 = 0
    /// The duration of the last sync, in nanoseconds. If the disk has already been busy for longer now, it is that time
    /// instead, so that a hanging sync shows.
    public var lastSyncNanoseconds: UInt64 = 0
    /// The duration of all syncs together, in nanoseconds.
    public var totalSyncNanoseconds: UInt64 = 0
    /// The number of segments with records.
    public var segments: Int = 0
    /// Batches waiting to be written.
    public var queuedBatches: Int = 0
    /// As of the last time that no file waited to be saved or removed.
    package var span: FolderSpan = FolderSpan()

    /// The figures of a log that has done nothing yet.
    public init() {}

    /// The average duration of a sync, in nanoseconds; 0 before the first.
    public var meanSyncNanoseconds: UInt64 { syncs == 0 ? 0 : totalSyncNanoseconds / syncs }
}
