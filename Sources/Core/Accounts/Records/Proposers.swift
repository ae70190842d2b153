import MillraceBasics
import MillraceLimiterCore

/// The last batch of each node that has counted. The log takes each batch once, or tokens would come back twice.
struct Proposers: Sendable {
    private struct Proposer: Sendable {
        let process: NodeProcessID
        let number: UInt64
        /// The entry with this process's first batch.
        let since: LogIndex
    }

    /// The most recent one comes last.
    private var all: [Proposer] = []

    /// The maximum number of nodes whose last batch is remembered.
    private static let maximumCount: Int = 256

    /// The number of the last batch of a process that has counted; 0 if there is none.
    func lastBatch(of process: NodeProcessID) -> UInt64 { all.first { $0.process == process }?.number ?? 0 }

    /// Whether a batch is newer than all of its node that have counted.
    func isNew(_ batch: AccountBatch) -> Bool {
        guard let known = all.first(where: { $0.process.node == batch.proposer.node }) else { return true }
        // An earlier process cannot have applied an entry that a later one has proposed.
        return known.process == batch.proposer ? batch.number > known.number : batch.after >= known.since
    }

    /// Notes a batch as the last one of its node. Returns false if it is not new.
    mutating func accept(_ batch: AccountBatch, at index: LogIndex) -> Bool {
        guard isNew(batch) else { return false }
        let since: LogIndex = all.first { $0.process == batch.proposer }?.since ?? index
        all.removeAll { $0.process.node == batch.proposer.node }
        all.append(Proposer(process: batch.proposer, number: batch.number, since: since))
        if all.count > Proposers.maximumCount { all.removeFirst() }
        return true
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(each: all) { writer, proposer in
            writer.write(proposer.process)
            writer.write(proposer.number)
            writer.write(proposer.since)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: Proposers.maximumCount, bytesEach: 28)) {
            try all.append(Proposer(process: reader.readNodeProcessID(), number: reader.read(), since: reader.read()))
        }
    }
}
