import MillraceConnections
import MillraceWire
import NIOCore

/// A connected embedded client. Like everything here, it is confined to the event loop.
final class ClientLink {
    let id: UInt64
    let name: String
    let token: String
    /// Its IP address, as limits count it.
    let address: String
    private let connection: PeerConnection
    /// When the client last sent anything.
    var lastHeard: NIODeadline
    /// The memory that it uses: the part of its next message that has arrived, and what it has not read.
    private var allotment: BufferBudget.Allotment
    /// The number of bytes of its next message that have arrived.
    var unfinishedBytes = 0
    /// Messages that wait for a flush, or for the previous write.
    private var output = ClientOutput()
    /// The size of the write that the channel has not finished, in bytes.
    private var bytesInChannel = 0
    /// The part of it that is not shared with other clients.
    private var ownBytesInChannel = 0
    /// Whether it is on the transport's list of connections to flush.
    var isDirty = false

    init(
        id: UInt64, hello: ClientHello, connection: PeerConnection,
        budget: BufferBudget, at now: NIODeadline
    ) {
        self.id = id
        name = Refusal.printable(hello.name)
        token = hello.token
        address = connection.countedAddress
        self.connection = connection
        allotment = BufferBudget.Allotment(of: budget)
        lastHeard = now
    }

    var isOpen: Bool { connection.isOpen }

    /// The number of bytes that the kernel has not taken yet.
    var bufferedBytes: Int { output.count + bytesInChannel }

    /// The part of ``bufferedBytes`` that is not shared with other clients.
    var ownBytes: Int { output.ownBytes + ownBytesInChannel }

    /// Reports how much memory the client uses. False if the node does not have that much.
    func updateAllotment(evict: () -> @Sendable () -> Void) -> Bool {
        allotment.hold(unfinishedBytes + ownBytes, evict: evict)
    }

    func queue(_ message: [UInt8], sharing rest: ByteBuffer) { output.append(message, sharing: rest) }

    /// Writes output to the channel until a write does not complete immediately.
    func write() {
        while bytesInChannel == 0, let batch = output.next() {
            if connection.write(batch.bytes) { continue }
            bytesInChannel = batch.bytes.readableBytes
            ownBytesInChannel = batch.isShared ? 0 : bytesInChannel
        }
    }

    /// The channel has finished its write, so the next one may follow.
    func drained() {
        bytesInChannel = 0
        ownBytesInChannel = 0
        write()
    }

    func refuse(_ refusal: Refusal) { connection.refuse(refusal) }

    /// Refuses the client, and frees its descriptor at once, because another client takes its place.
    func dismiss(_ refusal: Refusal) {
        connection.refuse(refusal)
        _ = connection.closeNow()
    }

    func end() { connection.end() }
}
