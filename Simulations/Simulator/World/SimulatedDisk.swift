package import Raft
import WriteAheadLog

/// A machine's disk: the part of a node's log that outlives the process.
///
/// It is a model that obeys the rules of `Write` and loses unsynced data in a crash. In some runs it also has files,
/// which the production log writes and recovers. Then every start must find at least the data in the model.
package struct SimulatedDisk {
    /// The ways in which a process can die, from the disk's point of view.
    package enum Death {
        /// The machine dies, too. The disk has only the first parts of the pending writes.
        case parts(Int)
        /// Only the process dies. The disk has everything that it had begun to write.
        case processOnly
    }

    package private(set) var durable = PersistedState()
    /// The encoded axes from which the next process measures an outage.
    package var savedAxes: [UInt8]?
    private var pending: [Write] = []
    /// When the last pending write will be done.
    private(set) var busyUntil: Int64 = 0
    /// The end of the current sync. Writes that arrive before it share the next sync, as in the log's group commit.
    private var syncEnd: Int64 = 0
    private(set) var syncs = 0

    /// The files, if this run has any.
    private(set) var files: SimulatedFiles?
    private var log: LogStore?
    /// The disk is full.
    private(set) var isFull = false
    /// Whether syncs did nothing. Then the content of the disk after a power failure proves nothing.
    private(set) var hasLied = false

    /// The size is small, so that even a short run needs several segments. But the largest batch of bounds must fit.
    private static let segmentBytes = 256 << 10

    init(inFiles: Bool) {
        if inFiles { files = SimulatedFiles() }
    }

    /// A disk without files that has what a real node has written.
    init(holding state: PersistedState) { durable = state }

    /// Whether a write is under way.
    package var isBusy: Bool { !pending.isEmpty }

    // MARK: The process

    /// Opens the disk for a new process. Returns the state that it finds.
    ///
    /// - Throws: `WALError.corrupted` if the log refuses to start.
    mutating func open(node: Int, folder: UInt64) throws(WALError) -> PersistedState {
        guard let files else { return durable }
        // A misdirected write is one of a new record, and opening only writes old ones again.
        let misdirects: Bool = files.misdirectsNextWrite
        files.misdirectsNextWrite = false
        defer { files.misdirectsNextWrite = misdirects }
        let identity = DataIdentity(node: UInt32(node + 1), cluster: "simulated")
        let (store, restored) = try LogStore.open(
            disk: files, identity: identity, newFolderID: folder,
            options: LogOptions(segmentBytes: SimulatedDisk.segmentBytes))
        log = store
        let loss = hasLied ? nil : SimulatedDisk.loss(of: durable, replacedFrom: replacedFrom, in: restored)
        durable = restored
        replacedFrom = nil
        if let loss { losses.append(loss) }
        return restored
    }

    /// The first entry that the writes in flight at the last crash replaced. Those entries may belong to any term in
    /// the new leader's log.
    private var replacedFrom: UInt64?

    /// Descriptions of synced data that the log has lost.
    private(set) var losses: [String] = []

    /// Queues a write. Returns the time when it will be durable.
    mutating func enqueue(_ write: Write, at time: Int64, taking duration: Int64) -> Int64 {
        pending.append(write)
        guard write.mustSync else { return max(busyUntil, time) }
        if time >= busyUntil {
            syncEnd = time + duration
            busyUntil = syncEnd
        } else if time >= syncEnd {
            // Writes that waited together are synced together.
            syncEnd = busyUntil
            busyUntil += duration
        } else if busyUntil == syncEnd {
            busyUntil += duration
        } else {
            return busyUntil
        }
        syncs += 1
        return busyUntil
    }

    /// Makes everything up to this write durable. Returns false if the disk refuses; then the process must end.
    ///
    /// A process that was paused may hear of several writes at once.
    mutating func complete(_ number: UInt64) -> Bool {
        while let first = pending.first, first.number <= number {
            guard !isFull || files != nil else { return false }
            if log != nil {
                do throws(WALError) {
                    try log!.write([LogBatch(first)])
                    if first.mustSync { try log!.sync() }
                    try log!.housekeep()
                } catch {
                    return false
                }
            }
            pending.removeFirst()
            durable.apply(first)
        }
        return true
    }

    /// Saves the node's own snapshot and keeps the entries after it.
    mutating func save(_ snapshot: Snapshot) -> Bool {
        guard snapshot.index > durable.snapshot?.index ?? 0 else { return true }  // one from the leader was faster
        if log != nil {
            do throws(WALError) {
                try log!.save(snapshot)
                while log!.isHousekeepingUrgent { try log!.housekeep() }
            } catch {
                return false
            }
        }
        durable.snapshot = snapshot
        durable.entries.removeAll { $0.index <= snapshot.index }
        return true
    }

    /// Handles the death of the process. Returns whether a write was torn, so that only some of its parts are there.
    @discardableResult
    mutating func crash(_ death: Death, survives: () -> Bool) -> Bool {
        replacedFrom = pending.compactMap { $0.entries.first?.index }.min()
        defer {
            pending = []
            busyUntil = 0
            syncEnd = 0
            log = nil
        }
        if let files {
            // The log's thread had begun the first of these writes, so any part of it may be on the disk.
            var begun = 0
            if case .parts(let parts) = death { begun = min(parts, pending.count) } else { begun = pending.count }
            for write in pending.prefix(begun) { try? log?.write([LogBatch(write)]) }
            switch death {
            case .processOnly: files.survive()
            case .parts: files.losePower(survives)
            }
            return begun > 0
        }
        guard case .parts(let parts) = death else {
            for write in pending { durable.apply(write) }
            return false
        }
        var left = parts
        var isTorn = false
        for write in pending where left > 0 {
            let done = durable.apply(write, parts: left)
            isTorn = isTorn || done > 0 && done < write.parts
            left -= done
        }
        return isTorn
    }

    // MARK: Faults

    /// Sets whether the disk is full.
    mutating func setFull(_ isFull: Bool) {
        self.isFull = isFull
        files?.isFull = isFull
    }

    /// From now on, syncs do nothing. The promise does not cover this.
    mutating func lie() {
        hasLied = true
        files?.liesAboutSyncs = true
    }

    /// Sends the next write of a record to the wrong place. Only for disks with files.
    func misdirectNextWrite() { files?.misdirectsNextWrite = true }

    /// Flips one bit. Only for disks with files.
    func rot(below: (Int) -> Int) { files?.rot(below: below) }

    /// Replaces the disk with an empty one.
    mutating func wipe() { self = SimulatedDisk(inFiles: files != nil) }

    /// A copy of the disk, to be used later. While the process is up, the copy has only durable data.
    func image() -> SimulatedDisk {
        var copy = self
        copy.pending = []
        copy.busyUntil = 0
        copy.syncEnd = 0
        copy.log = nil
        copy.files = files?.copy()
        copy.files?.losePower { false }
        return copy
    }

    // MARK: The model

    /// The term of the entry at `index`, if it is durable here and not in the snapshot.
    package func term(at index: UInt64) -> UInt64? {
        guard let first = durable.entries.first?.index, index >= first, index - first < UInt64(durable.entries.count)
        else { return nil }
        return durable.entries[Int(index - first)].term
    }

    /// The index of the last entry on the disk.
    package var lastIndex: UInt64 { durable.entries.last?.index ?? durable.snapshot?.index ?? 0 }

    /// Synced data of the `known` state that a recovered state lacks; nil if there is none. A write in flight may have
    /// changed the term, or replaced entries at the end.
    private static func loss(of known: PersistedState, replacedFrom: UInt64?, in found: PersistedState) -> String? {
        if found.hardState.term < known.hardState.term
            || found.hardState.term == known.hardState.term && known.hardState.vote != nil
                && found.hardState.vote != known.hardState.vote
        {
            return "term \(known.hardState.term) and its vote; found is \(found.hardState.term)"
        }
        let base = found.snapshot?.index ?? 0
        for entry in known.entries where entry.index > base && entry.index < replacedFrom ?? .max {
            let place = Int(entry.index) - Int(found.entries.first?.index ?? 0)
            guard found.entries.indices.contains(place), found.entries[place] == entry else {
                return "entry \(entry.index) of term \(entry.term)"
            }
        }
        if let snapshot = known.snapshot, snapshot.index > base,
            (found.entries.last?.index ?? base) < snapshot.index
        {
            return "the snapshot of entry \(snapshot.index)"
        }
        return nil
    }
}
