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

    func isSame(as other: IncomingSnapshot) -> Bool {
        index == other.index && term == other.term && members == other.members && totalBytes == other.totalBytes
            && checksum == other.checksum
    }
}
