import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceObservations
import MillracePeerTransport

/// Records the requests of this node and its clients during a recording. It is used only on the driver's loop.
struct NodeRecorder {
    private let node: NodeID
    private let recorder: TrafficRecorder
    private var registry = RecordingRegistry()
    private var generator = SystemRandomNumberGenerator()
    /// What the clients record; nil if nobody records.
    private var sampled: UInt32?

    init(node: NodeID, path: SharedAllowances) {
        self.node = node
        recorder = TrafficRecorder(path: path, isClient: false)
    }

    /// Somebody at this node records.
    mutating func collect(_ request: RecordingRequest, now: ClockTime) -> [RecordingRegistry.Part] {
        registry.collect(request, now: now)
    }

    /// Takes a message of another node. Throws if it is malformed.
    mutating func receive(_ message: ArraySlice<UInt8>, from peer: NodeID, now: ClockTime) throws {
        switch try RecordingMessage(decoding: message) {
        case .wanted(let request): registry.want(request, at: peer, now: now)
        case .batch(let batch): registry.add(batch, of: peer)
        }
    }

    /// Passes on what a client has recorded.
    mutating func receive(_ batch: [UInt8], fromClientThrough transport: PeerTransport) {
        if sampled != nil { passOn(batch, transport) }
    }

    /// A client has connected, which does not know whether somebody records.
    func greet(_ client: UInt64, transport: PeerTransport) {
        guard let sampled else { return }
        transport.send(ClientCodec.encode(.record(sampled: sampled)), toClient: client)
    }

    /// Does what is due.
    mutating func tick(_ transport: PeerTransport, now: ClockTime) {
        let work = registry.tick(now: now)
        switch work.order {
        case .begin(let sampled):
            recorder.begin(sampled: sampled, process: generator.next())
            tell(sampled, transport)
        case .end:
            recorder.end()
            tell(nil, transport)
        case nil: break
        }
        if let question = work.question { transport.sendToAll(question.bytes) }
        if work.takesBatch, let batch = recorder.takeBatch(now: now) { passOn(batch.bytes, transport) }
        if work.order != nil || work.question != nil || work.takesBatch { transport.flush() }
    }

    /// Tells all clients whether somebody records.
    private mutating func tell(_ sampled: UInt32?, _ transport: PeerTransport) {
        self.sampled = sampled
        let message = ClientCodec.encode(.record(sampled: sampled))
        for client in transport.clientIDs {
            transport.send(message, toClient: client)
        }
    }

    private mutating func passOn(_ batch: [UInt8], _ transport: PeerTransport) {
        guard batch.count <= RecordingMessage.maximumBatchBytes else { return }
        registry.add(batch, of: node)
        let listeners = registry.listeners
        guard !listeners.isEmpty else { return }
        let message = RecordingMessage.batch(batch).bytes
        for listener in listeners { _ = transport.send(message, to: listener) }
    }
}
