package import MillraceBasics
import MillraceWire
package import NIOCore

/// Frames that wait for a slow connection, oldest first. Frames that have waited too long are dropped.
///
/// Dropping is safe because Raft and the holders repeat messages that are not answered. It is also better, because a
/// queue of old messages delays the heartbeats behind it.
package struct OutputQueue {
    /// Frames that were queued at about the same time.
    private struct Batch {
        var bytes: Int
        var frames: Int
        var since: NIODeadline
    }

    private var storage = ByteBuffer()
    /// The parts of ``storage``, oldest first.
    private var batches: [Batch] = []

    /// Frames that were queued within this time are dropped together.
    private static let batchTime = TimeAmount.milliseconds(10)
    /// The size at which a batch is complete, in bytes. One write is about as large, so frames behind it can still be
    /// dropped.
    package static let batchBytes = 256 << 10
    /// The capacity that an empty storage keeps, in bytes.
    private static let retainedCapacity = 1 << 20

    package init() {}

    package var count: Int { storage.readableBytes }
    package var frames: Int { batches.reduce(0) { $0 + $1.frames } }

    package mutating func append(message: [UInt8], at now: NIODeadline) {
        append(at: now) { $0.append(.message, body: message) }
    }

    package mutating func append(
        relayFrom origin: NodeID, to destination: NodeID, _ message: some Collection<UInt8>, at now: NIODeadline
    ) {
        append(at: now) { $0.append(relayFrom: origin, to: destination, message) }
    }

    private mutating func append(at now: NIODeadline, _ write: (inout ByteBuffer) -> Void) {
        let before = storage.readableBytes
        write(&storage)
        let bytes = storage.readableBytes - before
        if let last = batches.last, last.bytes < Self.batchBytes, now - last.since < Self.batchTime {
            batches[batches.count - 1].bytes += bytes
            batches[batches.count - 1].frames += 1
        } else {
            batches.append(Batch(bytes: bytes, frames: 1, since: now))
        }
    }

    /// Drops the frames that were queued before `time`. Returns their number.
    package mutating func drop(before time: NIODeadline) -> Int {
        var dropped = 0
        while let first = batches.first, first.since < time {
            storage.moveReaderIndex(forwardBy: first.bytes)
            dropped += first.frames
            batches.removeFirst()
        }
        return dropped
    }

    /// Removes and returns the oldest frames for the next write; nil if there are none.
    package mutating func next() -> ByteBuffer? {
        guard let first = batches.first else { return nil }
        batches.removeFirst()
        return storage.readSlice(length: first.bytes)
    }

    /// Reuses the storage after ``next()`` has emptied it and its slices are gone.
    package mutating func reclaim() {
        guard storage.readableBytes == 0 else { return }
        if storage.capacity > Self.retainedCapacity { storage = ByteBuffer() } else { storage.clear() }
    }

    package mutating func removeAll() { self = OutputQueue() }
}
