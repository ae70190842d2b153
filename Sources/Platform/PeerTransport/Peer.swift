import MillraceBasics
import MillraceWire
import NIOCore

/// The transport's state for one other member, or for a seed (``PeerTransport/Configuration/seeds``). Like everything
/// here, it is confined to the event loop.
final class Peer {
    /// 0 for a seed, where any node may answer.
    let id: NodeID
    /// Nil if only the peer knows how to connect.
    var address: Address? {
        didSet { (knownAddresses, lookUp) = ([], nil) }
    }
    /// What the name in ``address`` stood for at the last look-up that succeeded.
    var knownAddresses: [SocketAddress] = []
    /// The look-up that is under way.
    var lookUp: EventLoopFuture<[SocketAddress]>?
    var pair: PairState
    /// Signs relayed messages; nil if they are not signed.
    let relays: (any RelaySession)?
    var schedule: DialSchedule
    var statistics = PeerTransportStatistics.Peer()

    /// The connection that messages use.
    private(set) var connection: PeerConnection?
    /// What the peer has said about itself on ``connection``.
    var hello: Hello? {
        didSet { if let hello { noteCluster(in: hello) } }
    }
    /// Whether it belonged to a cluster when it last said so, on any connection; nil if it never has.
    var hasCluster: Bool?
    /// Whether its last word was that this node is not a member of its cluster.
    var deniesMembership: Bool = false
    private var connectedAt = NIODeadline.uptimeNanoseconds(0)

    /// The number of the current dial.
    var dialling: UInt64?
    /// The timer for the next dial.
    var timer: Scheduled<Void>?
    /// The reason why it refused this node, if that cannot change by itself.
    var misfit: PeerTransportError.Code?

    /// Datagrams to and from the peer; nil if this node uses none.
    var datagrams: DatagramLane?

    /// Whether it has introduced itself on its latest connection; nil until an introduction or a pulse has come.
    var hasIntroducedItself: Bool?
    /// Whether the delegate was told that there is a direct connection.
    var isToldConnected = false

    /// Whether its address has refused a connection since it was last connected.
    var refusesConnections = false
    /// Whether the delegate was told that its process has ended.
    var isToldEnded = false

    /// Frames that wait for a flush, or for the previous batch.
    private var queue = OutputQueue()
    /// The size of the batch that the channel has not finished writing, in bytes.
    private(set) var bytesInChannel = 0
    /// Whether it is on the transport's list of connections to flush.
    var isDirty = false

    init(id: NodeID, address: Address?, pair: PairState, schedule: DialSchedule, relays: (any RelaySession)?) {
        self.id = id
        self.pair = pair
        self.address = address
        self.schedule = schedule
        self.relays = relays
    }

    /// What to call it in the log.
    var name: String {
        id == NodeID(0) ? "the node at \(address.map { "\($0)" } ?? "an unknown address")" : "node \(id)"
    }

    /// The number of bytes that the kernel has not taken yet.
    var bufferedBytes: Int { queue.count + bytesInChannel }

    func lifetime(at now: NIODeadline) -> Duration { Duration(now - connectedAt) }

    func connected(through connection: PeerConnection, _ hello: Hello, at now: NIODeadline) {
        self.connection = connection
        self.hello = hello
        connectedAt = now
        misfit = nil
        refusesConnections = false
        isToldEnded = false
        hasIntroducedItself = nil
        statistics.connects += 1
        timer?.cancel()
        timer = nil
    }

    /// Forgets the connection and everything queued for it. Returns how long it lasted.
    @discardableResult
    func disconnected(at now: NIODeadline) -> Duration {
        connection = nil
        hello = nil
        dropQueue()
        bytesInChannel = 0
        return lifetime(at: now)
    }

    /// Drops all queued frames. The channel keeps the ones that it already has.
    func dropQueue() {
        statistics.droppedUnsent += UInt64(queue.frames)
        queue.removeAll()
    }

    func queueMessage(_ message: [UInt8], at now: NIODeadline) {
        queue.append(message: message, at: now)
        count(bodyBytes: message.count + 1)
    }

    func queueRelay(from origin: NodeID, to destination: NodeID, _ message: some Collection<UInt8>, at now: NIODeadline)
    {
        queue.append(relayFrom: origin, to: destination, message, at: now)
        count(bodyBytes: message.count + Frame.relayHeaderBytes)
    }

    private func count(bodyBytes: Int) { statistics.bytesSent += UInt64(Frame.lengthBytes + bodyBytes) }

    /// Writes batches to the channel until a write does not complete immediately. Drops frames that were queued before
    /// `staleTime`.
    ///
    /// So the channel holds at most one batch, and the frames behind it can still be dropped.
    func write(droppingBefore staleTime: NIODeadline) {
        guard let connection, bytesInChannel == 0 else { return }
        statistics.droppedStale += UInt64(queue.drop(before: staleTime))
        while let batch = queue.next() {
            bytesInChannel = batch.readableBytes
            guard connection.write(batch) else { return }
            bytesInChannel = 0
        }
        queue.reclaim()
    }

    /// The channel has written its batch, so the next one may follow.
    func drained(droppingBefore staleTime: NIODeadline) {
        bytesInChannel = 0
        write(droppingBefore: staleTime)
    }
}
