import MillraceBasics
package import MillraceWire
package import NIOCore

/// Encrypts and authenticates numbered datagrams, with one key for each direction.
public protocol DatagramSeal: Sendable {
    func seal(_ message: [UInt8], number: UInt64) -> [UInt8]
    /// Nil if the datagram was not sealed with the same key and number.
    func open(_ sealed: ArraySlice<UInt8>, number: UInt64) -> [UInt8]?
}

/// Makes seals. The keys travel over the connection between the two nodes.
public protocol DatagramProtection: Sendable {
    /// A new random key of ``DatagramOffer/keyBytes`` bytes.
    func makeKey() -> [UInt8]
    func makeSeal(key: [UInt8]) -> any DatagramSeal
    /// The overhead of sealing a message, in bytes.
    var sealBytes: Int { get }
}

/// What a node tells a connected peer, so that it can send datagrams.
///
///     lane   UInt64     a random number with which the peer's datagrams begin
///     port   UInt16     where they arrive
///     key    32 bytes   for the peer's datagrams only
package struct DatagramOffer: Equatable {
    package static let keyBytes = 32

    package var lane: UInt64
    package var port: UInt16
    package var key: [UInt8]

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(lane)
        writer.write(port)
        writer.write(raw: key)
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> DatagramOffer {
        var reader = ByteReader(slice: body)
        do {
            let offer = DatagramOffer(
                lane: try reader.read(), port: try reader.read(), key: Array(try reader.read(rawCount: keyBytes)))
            try reader.finish()
            guard offer.port > 0 else { throw DecodingFailure("port 0") }
            return offer
        } catch { throw ProtocolViolation("a malformed offer of datagrams: \(error)") }
    }
}

/// Datagrams between this node and one peer. Each direction has its own key.
///
///     lane      UInt64   ``DatagramOffer/lane``
///     number    UInt64   from 1
///     message   sealed; nothing if it only shows that datagrams arrive
///
/// An empty datagram has an odd number if its sender does not hear the receiver's datagrams, and otherwise an even one.
package struct DatagramLane {
    /// The longest datagram. Every network carries that many bytes in one packet.
    package static let maximumBytes = 1_200
    package static let headerBytes = 16

    /// This node's offer, which identifies the peer's datagrams.
    package let offer: DatagramOffer
    private let incoming: any DatagramSeal
    private var window = DatagramWindow()
    /// When the last valid datagram arrived.
    private var heardAt: NIODeadline?
    /// When the peer last showed that it hears this node's datagrams.
    private var confirmedAt: NIODeadline?
    /// The peer's offer; nil until it arrives.
    private var outgoing: (lane: UInt64, seal: any DatagramSeal, address: SocketAddress)?
    private var last: UInt64 = 0

    package init(offer: DatagramOffer, _ protection: any DatagramProtection) {
        self.offer = offer
        incoming = protection.makeSeal(key: offer.key)
    }

    /// Takes the peer's offer. Its datagrams go to that port at `host`.
    package mutating func accept(_ offer: DatagramOffer, at host: String, _ protection: any DatagramProtection) {
        guard let address = try? SocketAddress(ipAddress: host, port: Int(offer.port)) else { return }
        outgoing = (offer.lane, protection.makeSeal(key: offer.key), address)
        last = 0
    }

    /// Whether datagrams have arrived recently in both directions. A firewall may drop only one of them.
    package func works(at now: NIODeadline, limit: TimeAmount) -> Bool {
        outgoing != nil && confirmedAt.map { now - $0 < limit } ?? false
    }

    /// The next empty datagram to the peer; nil if it has offered nothing.
    package mutating func pulse(at now: NIODeadline, limit: TimeAmount) -> (to: SocketAddress, bytes: [UInt8])? {
        let hears = heardAt.map { now - $0 < limit } ?? false
        if (last + 1).isMultiple(of: 2) != hears { last += 1 }
        return seal([])
    }

    /// The next datagram to the peer; nil if it has offered nothing.
    package mutating func seal(_ message: [UInt8]) -> (to: SocketAddress, bytes: [UInt8])? {
        guard let outgoing else { return nil }
        last += 1
        var writer = ByteWriter(capacity: Self.maximumBytes)
        writer.write(outgoing.lane)
        writer.write(last)
        writer.write(raw: outgoing.seal.seal(message, number: last))
        return (outgoing.address, writer.bytes)
    }

    /// The message of a datagram; nil if the peer has not sent it, or if it is a duplicate.
    package mutating func open(_ sealed: ArraySlice<UInt8>, number: UInt64, at now: NIODeadline) -> [UInt8]? {
        // Only authenticated datagrams update the window.
        guard let message = incoming.open(sealed, number: number), window.accept(number) else { return nil }
        heardAt = now
        if !message.isEmpty || number.isMultiple(of: 2) { confirmedAt = now }
        return message
    }
}
