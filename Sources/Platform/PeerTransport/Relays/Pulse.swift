package import MillraceBasics
package import MillraceWire

/// The message that a node sends to each connected peer every 50 ms. It shows that the node is alive, and lists the
/// nodes that it hears. It is left out if it has no news and other messages have just been sent.
///
///     cluster        UInt64         the sender's cluster, which it may have found since its hello; 0 for none
///     hearsReceiver  UInt8          1 if the sender has heard the receiver lately, else 0
///     reaches        counted UInt32 the other nodes that the sender can reach directly
package struct Pulse: Equatable, Sendable {
    package var cluster: UInt64
    package var hearsReceiver: Bool
    package var reaches: [NodeID]

    package init(cluster: UInt64 = 0, hearsReceiver: Bool, reaches: [NodeID]) {
        self.cluster = cluster
        self.hearsReceiver = hearsReceiver
        self.reaches = reaches
    }

    /// The maximum number of nodes in ``reaches``. No cluster has that many members.
    package static let maximumNodes = 64

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(cluster)
        writer.write(hearsReceiver)
        writer.write(UInt32(min(reaches.count, Self.maximumNodes)))
        for node in reaches.prefix(Self.maximumNodes) { writer.write(node.rawValue) }
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> Pulse {
        var reader = ByteReader(slice: body)
        do {
            let cluster = try reader.read(UInt64.self)
            let hearsReceiver = try reader.readBool()
            let reaches = try reader.readEach(limit: maximumNodes, bytesEach: 4) { reader throws(DecodingFailure) in
                NodeID(try reader.read())
            }
            try reader.finish()
            return Pulse(cluster: cluster, hearsReceiver: hearsReceiver, reaches: reaches)
        } catch {
            throw ProtocolViolation("a malformed pulse: \(error)")
        }
    }
}
