import MillraceSystemCalls
public import Raft

/// The log of one node, with a thread of its own.
///
/// Any thread may submit batches. The log writes all waiting batches together and makes them durable with one sync
/// (group commit). Then it reports the highest durable batch from its own thread. After an error of the disk, it never
/// reports anything as durable again, and the process should end.
public final class WriteAheadLog: Sendable {
    /// Sizes and limits of the log.
    public typealias Options = LogOptions

    private enum WaitingSnapshot {
        case plain(Snapshot)
        case renewal(Snapshot)
    }

    private struct State {
        /// The log itself, before the thread takes it over.
        var store: LogStore?
        var thread: WorkerThread?
        var queue: [LogBatch] = []
        var queuedBytes = 0
        var lastNumber: UInt64 = 0
        var snapshot: WaitingSnapshot?
        var isClosing = false
        var hasFailed = false
        /// The time when the thread began its current work; nil while it waits.
        var workStart: UInt64?
        var statistics = LogStatistics()
    }

    private let monitor: Monitor<State>
    private let options: Options
    /// A random number drawn when the data folder was created. A wiped folder gets another one.
    public let folderID: UInt64

    // MARK: - Opening and closing

    /// Opens the log in the folder `directory`, and creates the folder if needed. Reads the whole log, which may take
    /// seconds.
    ///
    /// - Parameter notice: gets a sentence for the operator about each repair.
    /// - Throws: ``WALError/identity(_:)``, ``WALError/corrupted(_:)``, ``WALError/disk(_:)``.
    public static func open(
        directory: String, identity: DataIdentity, options: Options = Options(), notice: (String) -> Void
    ) throws(WALError) -> (log: WriteAheadLog, restored: PersistedState) {
        let disk: FileDisk
        do {
            disk = try FileDisk(path: directory)
        } catch {
            throw .disk(error)
        }
        return try open(disk: disk, identity: identity, options: options, notice: notice)
    }

    /// Opens the log on any disk. Closes the disk if that fails.
    public static func open(
        disk: any Disk, identity: DataIdentity, options: Options = Options(), notice: (String) -> Void
    ) throws(WALError) -> (log: WriteAheadLog, restored: PersistedState) {
        do {
            let (store, restored) = try LogStore.open(
                disk: disk, identity: identity, newFolderID: UInt64.random(in: 1 ... .max), options: options,
                notice: notice)
            return (WriteAheadLog(store: store, options: options), restored)
        } catch {
            disk.close()
            throw error
        }
    }

    private init(store: LogStore, options: Options) {
        self.options = options
        folderID = store.folderID
        monitor = Monitor(State(store: store))
    }

    deinit {
        // If `close()` was not called, the thread writes the queue and then ends on its own.
        monitor.change { state in
            state.isClosing = true
            state.thread?.detach()
        }
    }

    /// Starts the thread, which also writes the batches submitted before. Call this once.
    ///
    /// The log calls both closures on its own thread. They must not block.
    ///
    /// - Parameters:
    ///   - onDurable: gets the number of a batch that is durable together with all earlier ones. A batch that needs no
    ///     sync counts as soon as it is written.
    ///   - onFatal: gets the error after which nothing becomes durable any more. Called at most once.
    public func start(
        onDurable: @escaping @Sendable (UInt64) -> Void, onFatal: @escaping @Sendable (WALError) -> Void
    ) {
        let monitor = monitor
        monitor.withLock { state in
            guard let store = state.store, state.thread == nil else {
                preconditionFailure("a log is started once, before it is closed")
            }
            state.store = nil
            state.thread = WorkerThread(name: "millrace-log") {
                Self.run(store, monitor, onDurable: onDurable, onFatal: onFatal)
            }
        }
    }

    /// Writes the queued batches, records a clean shutdown, ends the thread, and unlocks the folder. Blocks until that
    /// is done. Further calls do nothing.
    public func close() {
        let (thread, unstarted) = monitor.change { state in
            let taken = (state.thread, state.store)
            state.isClosing = true
            state.thread = nil
            state.store = nil
            return taken
        }
        if let thread {
            // A callback cannot wait for its own thread, which ends when the callback returns.
            if thread.isCurrent { thread.detach() } else { thread.join() }
        }
        if var unstarted { try? unstarted.close() }
    }

    // MARK: - Submitting

    /// Queues a batch. Never waits for the disk.
    ///
    /// - Throws: ``WALError/queueFull(_:)`` or ``WALError/entryTooLarge(bytes:limit:)``. The batch was not accepted.
    ///   After `queueFull`, take no further `Ready` from the node until the next `onDurable`. Then submit the batch
    ///   again.
    public func submit(_ batch: LogBatch) throws(WALError) {
        try batch.check(entryByteLimit: options.entryByteLimit)
        let refusal = monitor.change { state -> WALError? in
            precondition(batch.number > state.lastNumber, "batch \(batch.number) after batch \(state.lastNumber)")
            // Expected between an error and the end of the process. The batch is never reported as durable.
            guard !state.hasFailed, !state.isClosing else { return nil }
            let weight = batch.weight
            if state.queue.count >= options.queueBatchLimit {
                return .queueFull("queueBatchLimit, \(options.queueBatchLimit) batches")
            }
            if !state.queue.isEmpty, state.queuedBytes + weight > options.queueByteLimit {
                return .queueFull("queueByteLimit, \(options.queueByteLimit) bytes")
            }
            state.lastNumber = batch.number
            state.queue.append(batch)
            state.queuedBytes += weight
            return nil
        }
        if let refusal { throw refusal }
    }

    /// Saves a snapshot made from the log, and then deletes the segments and snapshots that are no longer needed.
    ///
    /// The log's thread does this piece by piece between batches. It keeps the two newest snapshots and all entries
    /// after the older one. The snapshot must not cover more entries than were submitted. A newer snapshot replaces a
    /// waiting one.
    public func saveSnapshot(_ snapshot: Snapshot) { save(.plain(snapshot)) }

    /// Does the same, as ``LogStore/renew(with:)`` describes.
    package func renew(with snapshot: Snapshot) { save(.renewal(snapshot)) }

    private func save(_ snapshot: WaitingSnapshot) {
        monitor.change { state in
            guard !state.hasFailed, !state.isClosing else { return }
            state.snapshot = snapshot
        }
    }

    /// Figures about the log since it was opened, for metrics.
    public var statistics: LogStatistics {
        monitor.withLock { state in
            var statistics = state.statistics
            statistics.queuedBatches = state.queue.count
            if let start = state.workStart {
                statistics.lastSyncNanoseconds = max(statistics.lastSyncNanoseconds, Self.now() - start)
            }
            return statistics
        }
    }

    // MARK: - The thread

    /// The thread's next piece of work.
    private enum Work {
        case group([LogBatch], WaitingSnapshot?)
        case housekeeping
        case close
    }

    private static func run(
        _ opened: LogStore, _ monitor: Monitor<State>, onDurable: (UInt64) -> Void, onFatal: (WALError) -> Void
    ) {
        var store = opened
        var published: FolderSpan?
        do throws(WALError) {
            while true {
                if let span = store.span, span != published {
                    monitor.withLock { $0.statistics.span = span }
                    published = span
                }
                let isIdle = !store.hasHousekeeping
                switch monitor.wait({ state in nextWork(&state, canWait: isIdle) }) {
                case .group(let batches, let snapshot):
                    try write(batches, to: &store, monitor, onDurable: onDurable)
                    switch snapshot {
                    case .plain(let snapshot): try store.save(snapshot)
                    case .renewal(let snapshot): try store.renew(with: snapshot)
                    case nil: break
                    }
                    if store.isHousekeepingUrgent { try store.housekeep() }
                case .housekeeping:
                    try store.housekeep()
                case .close:
                    try store.close()
                    monitor.withLock { $0.workStart = nil }
                    return
                }
            }
        } catch {
            monitor.withLock { state in
                state.hasFailed = true
                state.workStart = nil
                state.queue = []
                state.queuedBytes = 0
                state.snapshot = nil
            }
            onFatal(error)
            store.abandon()
        }
    }

    private static func nextWork(_ state: inout State, canWait: Bool) -> Work? {
        let work = takeWork(&state, canWait: canWait)
        state.workStart = work == nil ? nil : now()
        return work
    }

    private static func takeWork(_ state: inout State, canWait: Bool) -> Work? {
        if !state.queue.isEmpty || state.snapshot != nil {
            let work = Work.group(state.queue, state.snapshot)
            state.queue = []
            state.queuedBytes = 0
            state.snapshot = nil
            return work
        }
        if state.isClosing { return .close }
        return canWait ? nil : .housekeeping
    }

    private static func write(
        _ batches: [LogBatch], to store: inout LogStore, _ monitor: Monitor<State>, onDurable: (UInt64) -> Void
    ) throws(WALError) {
        guard let last = batches.last else { return }
        try store.write(batches)
        var syncTime: UInt64?
        if batches.contains(where: \.mustSync) {
            let start = now()
            try store.sync()
            syncTime = now() - start
        }
        onDurable(last.number)
        let (bytes, segments) = (store.bytesWritten, store.segmentCount)
        monitor.withLock { state in
            state.statistics.batches += UInt64(batches.count)
            state.statistics.groups += 1
            state.statistics.bytes = bytes
            state.statistics.segments = segments
            if let syncTime {
                state.statistics.syncs += 1
                state.statistics.lastSyncNanoseconds = syncTime
                state.statistics.totalSyncNanoseconds += syncTime
            }
        }
    }

    private static func now() -> UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
