public import Raft

/// The content of a data folder, read without changing it. It tells an operator whether a node will start.
public struct LogInspection: Sendable, CustomStringConvertible {
    /// A file of the log.
    public struct File: Equatable, Sendable {
        /// The file's name in the data folder.
        public var name: String
        /// The file's size.
        public var bytes: Int
        /// The number of readable records of each kind in a segment. Counting stops at the first damaged record.
        public var records: [RecordCount] = []
    }

    /// The number of records of one kind.
    public struct RecordCount: Equatable, Sendable, CustomStringConvertible {
        /// The human-readable name of the kind.
        public var kind: String
        /// Their number.
        public var count: Int

        public var description: String { "\(kind): \(count)" }
    }

    /// The node and the cluster that the folder belongs to.
    public private(set) var identity: DataIdentity
    /// Segments and snapshots, oldest first.
    public private(set) var files: [File] = []
    /// The state with which the node would start; nil if the log is damaged.
    public private(set) var state: PersistedState?
    /// Why the node would refuse to start.
    public private(set) var damage: LogCorrupted?
    /// What the next start would repair.
    public private(set) var notices: [String] = []
    /// Whether the last process shut down cleanly.
    public private(set) var wasClosed = false

    /// Reads the whole log. Nobody may write to it at the same time, so the caller must have locked the folder, as
    /// ``FileDisk`` does.
    public init(_ disk: any Disk) throws(WALError) {
        do {
            let names = try disk.list().sorted()
            guard names.contains(FileName.identity) else {
                throw LogCorrupted(file: FileName.identity, offset: 0, reason: "the file is missing: not a data folder")
            }
            let identity = try IdentityFile(decoding: try disk.read(FileName.identity))
            self.identity = identity.identity
            try read(names, on: disk, folder: identity.folder)
        } catch let error as DiskError {
            throw .disk(error)
        } catch let error as LogCorrupted {
            throw .corrupted(error)
        } catch {
            preconditionFailure("unexpected error: \(error)")
        }
    }

    private mutating func read(_ names: [String], on disk: any Disk, folder: UInt64) throws {
        var recovery = LogRecovery(folder: folder)
        do {
            for name in names {
                if FileName.snapshotMark(name) != nil {
                    files.append(File(name: name, bytes: try disk.read(name).count))
                }
                guard let number = FileName.segmentNumber(name) else { continue }
                let bytes = try disk.read(name)
                let place = ChecksumSeed(folder: folder, segment: number)
                files.append(File(name: name, bytes: bytes.count, records: Self.countRecords(in: bytes, place: place)))
                // The other files are described, too.
                guard damage == nil else { continue }
                do { try recovery.add(segment: number, bytes) } catch { damage = error }
            }
            guard damage == nil else { return }
            let outcome = try recovery.finish { LogStore.lookUp($0, files: names, on: disk, folderID: folder) }
            state = outcome.state
            notices = outcome.notices
            wasClosed = outcome.wasClosed
        } catch let error as LogCorrupted {
            damage = error
        }
    }

    private static func countRecords(in bytes: [UInt8], place: ChecksumSeed) -> [RecordCount] {
        var counts: [RecordCount] = []
        var offset = 0
        while let header = RecordHeader(bytes, at: offset, place: place), header.bodyIsWhole(in: bytes, at: offset) {
            let kind = header.kindInWords
            if let at = counts.firstIndex(where: { $0.kind == kind }) {
                counts[at].count += 1
            } else {
                counts.append(RecordCount(kind: kind, count: 1))
            }
            offset += header.recordSize
        }
        return counts.sorted { $0.kind < $1.kind }
    }

    public var description: String {
        var lines = [
            "node \(identity.node)\(identity.cluster.isEmpty ? "" : " of the cluster \(identity.cluster)")", "",
        ]
        for file in files {
            lines.append("  \(file.name)  \(file.bytes) bytes")
            if !file.records.isEmpty { lines.append("    " + file.records.map(\.description).joined(separator: ", ")) }
        }
        lines.append("")
        if let state {
            let entries =
                state.entries.first.map { "entries \($0.index) to \(state.entries.last!.index)" } ?? "no entries"
            lines.append(
                "\(entries), \(state.snapshot.map { "after the snapshot of entry \($0.index)" } ?? "no snapshot")")
            lines.append("term \(state.hardState.term), committed at least up to entry \(state.hardState.commit)")
            lines.append(wasClosed ? "the last process shut down cleanly" : "the last process was killed or crashed")
        }
        lines += notices.map { "the next start repairs: \($0)" }
        lines.append(damage.map { "DAMAGED: \($0)" } ?? "good: the node can start with this log")
        return lines.joined(separator: "\n")
    }
}

extension RecordHeader {
    /// The human-readable name of the record's kind.
    fileprivate var kindInWords: String {
        switch LogRecord.Kind(rawValue: kind) {
        case .segmentStart: "segment start"
        case .hardState: "term and vote"
        case .entry:
            switch Entry.Kind(rawValue: detail) {
            case .command: "command"
            case .members: "members"
            case .noop: "new leader"
            case nil: "unknown entry"
            }
        case .snapshot: "snapshot"
        case .durable: "sync"
        case .closed: "clean end"
        case nil: "unknown record"
        }
    }
}
