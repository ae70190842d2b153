public import MillraceBasics
public import MillraceLimiterCore

/// Tracks the recordings of the cluster's traffic, and holds the batches for a recording at this node.
///
/// A node with an active recording asks all others once a second to record too. They keep recording for as long as it
/// asks.
public struct RecordingRegistry: Sendable {
    /// A batch of a node or of one of its clients.
    public struct Part: Equatable, Sendable {
        public var node: NodeID
        public var batch: [UInt8]

        public init(node: NodeID, batch: [UInt8]) {
            self.node = node
            self.batch = batch
        }
    }

    /// What this node's recorder has to do.
    public enum Order: Equatable, Sendable {
        /// Start again, because a new listener does not know the earlier keys.
        case begin(sampled: UInt32)
        case end
    }

    /// The work that is due.
    public struct Work: Equatable, Sendable {
        public var order: Order?
        /// The question for all other nodes, if it is time to ask them again.
        public var question: RecordingMessage?
        /// Whether it is time for the next batch.
        public var takesBatch = false
    }

    /// How often recorders make a batch, in nanoseconds.
    public static let period: Int64 = 100_000_000
    /// The maximum size of the batches buffered for a local recording. Further ones are lost.
    public static let maximumBytes = 32 << 20

    private var reader: (request: RecordingRequest, until: ClockTime)?
    private var others: [NodeID: (request: RecordingRequest, until: ClockTime)] = [:]
    private var parts: [Part] = []
    private var size = 0
    private var askedAt: ClockTime?
    private var takenAt: ClockTime?
    private var isRecording = false
    private var hasNewListener = false

    public init() {}

    /// The other nodes with an active recording.
    public var listeners: [NodeID] { others.keys.sorted() }

    /// Starts or continues a local recording. Returns the batches that have arrived since the last call.
    public mutating func collect(_ request: RecordingRequest, now: ClockTime) -> [Part] {
        if reader?.request != request {
            (parts, size, askedAt, hasNewListener) = ([], 0, nil, true)
        }
        reader = (request, now + Watch.timeout)
        defer { (parts, size) = ([], 0) }
        return parts
    }

    /// Registers a recording on another node.
    public mutating func want(_ request: RecordingRequest, at peer: NodeID, now: ClockTime) {
        guard others[peer] != nil || others.count < Watch.maximumNodes else { return }
        if others[peer]?.request != request { hasNewListener = true }
        others[peer] = (request, now + Watch.timeout)
    }

    /// Buffers a batch for the local recording.
    public mutating func add(_ batch: [UInt8], of node: NodeID) {
        guard reader != nil, size + batch.count <= RecordingRegistry.maximumBytes else { return }
        size += batch.count
        parts.append(Part(node: node, batch: batch))
    }

    /// Returns the work that is due.
    public mutating func tick(now: ClockTime) -> Work {
        var work = Work()
        guard isRecording || reader != nil || !others.isEmpty else { return work }
        if let until = reader?.until, until <= now { (reader, parts, size) = (nil, [], 0) }
        others = others.filter { $0.value.until > now }
        let sampled = ([reader?.request.sampled].compactMap { $0 } + others.values.map(\.request.sampled)).max()
        guard let sampled else {
            if isRecording { work.order = .end }
            (isRecording, hasNewListener) = (false, false)
            return work
        }
        if hasNewListener { work.order = .begin(sampled: sampled) }
        (isRecording, hasNewListener) = (true, false)
        if let reader, askedAt.map({ now - $0 >= Watch.period }) ?? true {
            askedAt = now
            work.question = .wanted(reader.request)
        }
        if takenAt.map({ now - $0 >= RecordingRegistry.period }) ?? true {
            takenAt = now
            work.takesBatch = true
        }
        return work
    }
}
