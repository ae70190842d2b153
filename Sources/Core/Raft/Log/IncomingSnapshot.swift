/// The part of a snapshot that has arrived.
struct IncomingSnapshot: Sendable {
    private let index: LogIndex
    private let term: Term
    private let members: Membership
    private let totalBytes: UInt64
    private let checksum: UInt64
    var data: [UInt8] = []

    init(_ chunk: SnapshotChunk) {
        index = chunk.index
        term = chunk.term
        members = chunk.members
        totalBytes = chunk.totalBytes
        checksum = chunk.checksum
    }

    /// Adds the chunk if it is the next one.
    mutating func add(_ chunk: SnapshotChunk) {
        guard chunk.offset == UInt64(data.count) else { return }
        // Doubling would copy a large snapshot again and again, and could take twice its memory.
        data.reserveCapacity(Int(min(totalBytes, 1 << 30)))
        data += chunk.bytes
    }

    func isSame(as other: IncomingSnapshot) -> Bool {
        index == other.index && term == other.term && members == other.members && totalBytes == other.totalBytes
            && checksum == other.checksum
    }
}
