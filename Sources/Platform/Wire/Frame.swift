package import MillraceBasics
package import NIOCore

/// A frame on a connection: a length, a kind and a body.
///
///     length   UInt32   bytes that follow (kind and body)
///     kind     UInt8    ``Kind``
///     body              hello, refusal: see ``Hello`` and ``Refusal``
///                       message: the message
///                       relay: origin UInt32, destination UInt32, the message; from node 0, the sender's introduction
///                       probe: nothing
///                       pulse: see ``Pulse``
///
/// Integers are little-endian, as everywhere in Millrace. This layout and the first ten bytes of a hello are the same
/// in all versions of the protocol. So nodes of different versions can tell each other which one they speak.
///
/// A connection begins with the dialler's hello. The listener answers with its own hello or with a refusal, and the
/// dialler confirms with a probe. Only then may either side send messages. So the listener never keeps a connection
/// that the dialler has already abandoned. After a pause, its accept queue may hold several of those.
package struct Frame: Equatable {
    package enum Kind: UInt8, Sendable {
        case hello = 1
        case refusal = 2
        case message = 3
        case relay = 4
        /// An empty frame. The dialler sends it after the hellos to confirm the connection. Embedded clients send it to
        /// show that they are alive.
        case probe = 5
        /// The first frame of an embedded client: ``ClientHello``.
        case clientHello = 6
        /// The node's answer to a client's hello: ``ClientWelcome``. Messages may follow.
        case clientWelcome = 7
        /// Sent every 50 ms. It shows that the sender is alive, and lists the nodes that it hears: ``Pulse``.
        case pulse = 8
        /// The first frame of each side where nodes share a secret (module PeerSecurity).
        case greeting = 9
        /// After the greetings, all other frames travel in these, encrypted.
        case sealed = 10
        /// How the receiver can send datagrams: ``DatagramOffer``. Only nodes with `--udp` send it.
        case datagrams = 11
    }

    package var kind: Kind
    package var body: ArraySlice<UInt8>

    package init(kind: Kind, body: ArraySlice<UInt8>) {
        self.kind = kind
        self.body = body
    }

    /// The size of the length field in bytes. The length does not include it.
    package static let lengthBytes = 4
    /// The maximum length of a frame before a connection is established. Anybody who connects can make this node hold
    /// that much.
    package static let maximumHandshakeBytes = 2048
    /// The size of a relay frame's kind, origin and destination, in bytes.
    package static let relayHeaderBytes = 1 + 4 + 4
}

extension ByteBuffer {
    /// Adds a frame, or its beginning if `rest` more bytes of its body will follow.
    package mutating func append(_ kind: Frame.Kind, body: some Collection<UInt8>, followedBy rest: Int = 0) {
        writeMultipleIntegers(UInt32(1 + body.count + rest), kind.rawValue, endianness: .little)
        writeBytes(body)
    }

    package mutating func append(relayFrom origin: NodeID, to destination: NodeID, _ message: some Collection<UInt8>) {
        writeMultipleIntegers(
            UInt32(Frame.relayHeaderBytes + message.count), Frame.Kind.relay.rawValue, origin.rawValue,
            destination.rawValue, endianness: .little)
        writeBytes(message)
    }
}
