public import Raft

/// The log in a data folder, without the thread and the queue that ``WriteAheadLog`` adds. It waits only for its
/// ``Disk``, so a simulation can run it on a simulated one.
///
/// Call ``write(_:)``, then ``sync()`` if any batch needs it, then report that the batches are durable. Call
/// ``housekeep()`` whenever there is time.
///
/// After an error of the disk, the store writes nothing more, and every call throws the same error. A disk that failed
/// to write may later report success although the data is gone (Rebello et al., "Can applications recover from fsync
/// failures?", ATC 2020).
public struct LogStore: Sendable {
    let disk: any Disk
    let options: LogOptions
    /// A random number drawn when the data folder was created. A wiped folder gets another one.
    public let folderID: UInt64

    var appender: LogAppender
    var spare: SpareSegment
    var saving: SnapshotSaving?
    /// Whether to continue in the next segment as soon as that is ready.
    private var endsSegment: Bool = false
    /// The snapshots that have a file in the folder.
    var snapshotFiles: [SnapshotMark]
    /// Whether every snapshot record is durable. Until then, the files of the older snapshots are needed.
    private var snapshotsAreDurable = true
    /// Whether something was written after the last sync.
    private var needsSync = false
    private var lastSegment: (number: UInt32, name: String)?
    /// The error after which nothing is written any more.
    public private(set) var failure: DiskError?

    /// Bytes written to segments since the store was opened.
    public private(set) var bytesWritten: UInt64 = 0
    /// Syncs of segments since the store was opened.
    public private(set) var syncs: UInt64 = 0

    init(
        disk: any Disk, options: LogOptions, folderID: UInt64, appender: LogAppender, spare: SpareSegment.State,
        snapshotFiles: [SnapshotMark]
    ) {
        self.disk = disk
        self.options = options
        self.folderID = folderID
        self.appender = appender
        self.spare = SpareSegment(state: spare)
        self.snapshotFiles = snapshotFiles
    }

    /// The number of segments with records.
    public var segmentCount: Int { appender.outline.segments.count }

    /// Where the next record goes.
    public var end: LogPosition { appender.end }

    /// What the folder has; nil while files wait to be saved or removed.
    package var span: FolderSpan? {
        guard saving == nil, obsoleteFile == nil else { return nil }
        let entry: LogIndex = appender.outline.segments.reduce(.max) { min($0, $1.lowestIndex) }
        return FolderSpan(
            oldest: snapshotFiles.reduce(entry) { min($0, $1.index) }, snapshot: appender.outline.bases.last!.index)
    }

    // MARK: - Writing

    /// Writes the batches in order, with one write for each segment. Nothing is durable before ``sync()``.
    ///
    /// - Throws: ``WALError/entryTooLarge(bytes:limit:)`` before anything is written; ``WALError/disk(_:)``.
    public mutating func write(_ batches: [LogBatch]) throws(WALError) {
        for batch in batches { try batch.check(entryByteLimit: options.entryByteLimit) }
        try latching { store throws(DiskError) in
            for batch in batches {
                if let snapshot = batch.snapshot { try store.install(snapshot) }
                // The hard state comes first, because no entry may be durable before its term.
                if let hardState = batch.hardState { try store.append(.hardState(hardState)) }
                if let snapshot = batch.snapshot {
                    let discards = !batch.entriesKeptAfterSnapshot
                    try store.append(.snapshot(SnapshotMark(snapshot), discardsLog: discards))
                }
                for entry in batch.entries { try store.append(.entry(entry)) }
            }
            try store.flush()
        }
    }

    /// Makes everything written so far durable. Does nothing if it already is.
    public mutating func sync() throws(WALError) {
        try latching { store throws(DiskError) in try store.syncSegment() }
    }

    /// Records a clean shutdown and unlocks the folder. The store cannot be used afterwards.
    public mutating func close() throws(WALError) {
        defer { disk.close() }
        try latching { store throws(DiskError) in
            try store.syncSegment()
            // If the record does not fit, leave it out. Then the next start only knows less about damage at the end.
            guard store.appender.fits(.closed) || store.spare.state == .ready else { return }
            try store.append(.closed)
            try store.flush()
            try store.syncSegment()
            if store.appender.lacksPredecessorProof { try store.notePredecessorProof() }
        }
    }

    /// Unlocks the folder after an error. Writes nothing.
    func abandon() { disk.close() }

    private mutating func append(_ record: LogRecord) throws(DiskError) {
        if case .entry(let entry) = record {
            precondition(
                entry.index > 0 && entry.index <= appender.outline.lastIndex + 1,
                "entry \(entry.index) would leave a gap after entry \(appender.outline.lastIndex)")
        }
        if !appender.fits(record) { try roll() }
        if case .snapshot = record { snapshotsAreDurable = false }
        appender.append(record)
    }

    /// Continues in the next segment, after making everything in the old one durable.
    private mutating func roll() throws(DiskError) {
        try flush()
        try syncSegment()
        let next = appender.end.segment + 1
        while spare.state != .ready { try spare.step(number: next, on: disk, options: options) }
        (spare.state, endsSegment) = (.absent, false)
        // This file is still open if one write filled several segments.
        if next > 2 { disk.release(FileName.segment(next - 2)) }
        appender.beginSegment(segmentBytes: options.segmentBytes)
    }

    private mutating func flush() throws(DiskError) {
        guard let piece = appender.takePending() else { return }
        needsSync = true
        try disk.write(piece.bytes, to: name(ofSegment: piece.position.segment), at: Int(piece.position.offset))
        bytesWritten += UInt64(piece.bytes.count)
    }

    /// Each write needs it, and making it allocates.
    private mutating func name(ofSegment number: UInt32) -> String {
        if lastSegment?.number != number { lastSegment = (number, FileName.segment(number)) }
        return lastSegment!.name
    }

    private mutating func syncSegment() throws(DiskError) {
        guard needsSync else { return }
        try disk.sync(name(ofSegment: appender.end.segment))
        syncs += 1
        needsSync = false
        snapshotsAreDurable = true
        appender.synced()
    }

    private mutating func latching(_ body: (inout LogStore) throws(DiskError) -> Void) throws(WALError) {
        if let failure { throw .disk(failure) }
        do {
            try body(&self)
        } catch {
            failure = error
            throw .disk(error)
        }
    }

    // MARK: - Snapshots

    /// Saves a snapshot that the leader sent. Its file is durable before any record names it.
    private mutating func install(_ snapshot: Snapshot) throws(DiskError) {
        precondition(snapshot.index > 0, "a snapshot's index must be positive")
        try saving?.cancel(on: disk)
        (saving, endsSegment) = (nil, false)
        // In pieces, since one large sync would hold up everybody who uses the disk.
        var file = SnapshotSaving(snapshot, folder: folderID)
        while try !file.step(on: disk, stepBytes: options.stepBytes) {}
        let mark = file.mark
        if !snapshotFiles.contains(mark) { snapshotFiles.append(mark) }
    }

    /// Begins to save a snapshot made from the log. ``housekeep()`` does the work and then deletes older entries. If
    /// another snapshot is still being saved, the newer one replaces it.
    public mutating func save(_ snapshot: Snapshot) throws(WALError) {
        // Expected: the leader has sent a newer snapshot in the meantime.
        guard snapshot.index > appender.outline.bases.last!.index, snapshot.index > saving?.mark.index ?? 0 else {
            return
        }
        precondition(
            snapshot.index <= appender.outline.lastIndex,
            "the snapshot of entry \(snapshot.index) goes beyond the log, which ends with \(appender.outline.lastIndex)"
        )
        try latching { store throws(DiskError) in
            try store.saving?.cancel(on: store.disk)
            store.saving = SnapshotSaving(snapshot, folder: store.folderID)
        }
    }

    /// Does the same as ``save(_:)``, and ends the current segment, so that it can go after two more snapshots. The log
    /// would not need this yet, so a full disk only skips it.
    package mutating func renew(with snapshot: Snapshot) throws(WALError) {
        try save(snapshot)
        guard saving?.mark == SnapshotMark(snapshot) else { return }
        (saving!.isOptional, endsSegment) = (true, true)
    }

    // MARK: - Housekeeping

    /// Whether ``housekeep()`` has anything to do.
    public var hasHousekeeping: Bool {
        failure == nil
            && (canProve || appender.lacksPredecessorProof || saving != nil || obsoleteFile != nil || wantsSpare)
    }

    /// Whether some of that work should not wait until the log is idle.
    public var isHousekeepingUrgent: Bool {
        failure == nil && (saving != nil || obsoleteFile != nil || isSpareLate || appender.lacksPredecessorProof)
    }

    /// Does a small piece of the work that nobody waits for.
    ///
    /// It records how far the log is durable. Then it writes one piece (``LogOptions/stepBytes``) of a snapshot, or
    /// deletes a file that is no longer needed. If the next segment is late, it also writes a piece of that. So neither
    /// can starve the other.
    public mutating func housekeep() throws(WALError) {
        try latching { store throws(DiskError) in
            if store.canProve { try store.noteDurableEnd() }
            if store.appender.lacksPredecessorProof { try store.notePredecessorProof() }
            let isSpareLate = store.isSpareLate
            if isSpareLate { try store.stepSpare() }
            if store.saving != nil {
                if store.endsSegment { try store.endSegmentIfPossible() } else { try store.stepSaving() }
            } else if let file = store.obsoleteFile {
                try store.removeObsolete(file)
            } else if !isSpareLate, store.wantsSpare {
                try store.stepSpare()
            }
        }
    }

    /// Whether ``noteDurableEnd()`` is needed and possible. If the current segment is full, it needs the next one.
    private var canProve: Bool { appender.lacksProof && (appender.fits(.durable) || spare.state == .ready) }

    /// Records how far the log is durable, without a sync. From then on, recovery can tell damage to synced records
    /// from a write that a crash interrupted.
    private mutating func noteDurableEnd() throws(DiskError) {
        // The first record of a new segment also states it.
        if appender.fits(.durable) { appender.append(.durable) } else { try roll() }
        try flush()
    }

    private mutating func notePredecessorProof() throws(DiskError) {
        guard let piece = appender.takePredecessorProof() else { return }
        let file = FileName.segment(piece.position.segment)
        try disk.write(piece.bytes, to: file, at: Int(piece.position.offset))
        try disk.sync(file)
        disk.release(file)
    }

    private var wantsSpare: Bool { spare.state != .ready && spare.state != .postponed }

    /// Whether the current segment fills faster than the next one is prepared.
    private var isSpareLate: Bool {
        switch spare.state {
        case .absent: true
        case .writing(let written): endsSegment || written < Int(appender.end.offset)
        case .ready, .postponed: false
        }
    }

    private mutating func stepSpare() throws(DiskError) {
        try spare.stepIfRoom(number: appender.end.segment + 1, on: disk, options: options)
    }

    private mutating func endSegmentIfPossible() throws(DiskError) {
        if spare.state == .postponed { endsSegment = false }
        guard spare.state == .ready else { return }
        try roll()
        try flush()
    }

    private mutating func stepSaving() throws(DiskError) {
        do {
            guard try saving!.step(on: disk, stepBytes: options.stepBytes) else { return }
        } catch {
            guard error.code == .full, saving!.isOptional else { throw error }
            return try saving.take()!.cancel(on: disk)
        }
        let mark = saving!.mark
        saving = nil
        snapshotFiles.append(mark)
        try append(.snapshot(mark, discardsLog: false))
        try flush()
        try syncSegment()
    }

    private enum Obsolete {
        case segment(UInt32)
        case snapshot(SnapshotMark)
    }

    private var obsoleteFile: Obsolete? {
        guard snapshotsAreDurable else { return nil }
        // After a crash, at least one segment must be there. If only the current one stays, it must be durable first.
        let isCurrentDurable = appender.durableEnd.segment == appender.end.segment
        if isCurrentDurable, let segment = appender.outline.removableSegment { return .segment(segment) }
        let bases = appender.outline.bases
        return snapshotFiles.first { !bases.contains($0) }.map { .snapshot($0) }
    }

    private mutating func removeObsolete(_ file: Obsolete) throws(DiskError) {
        switch file {
        case .segment(let number):
            try disk.remove(FileName.segment(number))
            appender.removeOldestSegment()
        case .snapshot(let mark):
            try disk.remove(FileName.snapshot(mark))
            snapshotFiles.removeAll { $0 == mark }
        }
        if spare.state == .postponed { spare.state = .absent }
    }
}
