package import MillraceBasics

/// The first frame of each side. It says who the sender is, and which node it wants to reach.
///
///     magic        8 bytes   "MILLRACE"
///     version      UInt16    everything after it depends on it
///     cluster      UInt64    the cluster's number; 0 if the sender does not belong to one yet
///     node         UInt32    the sender
///     target       UInt32    the node that the sender wants to reach; 0 for any
///     incarnation  UInt64    of the sender
///     attempt      UInt64    the dialler's number for this dial (``PairState``); the listener repeats it
package struct Hello: Equatable, Sendable {
    package var cluster: UInt64
    package var node: NodeID
    package var target: NodeID
    package var incarnation: UInt64
    package var attempt: UInt64

    package init(cluster: UInt64, node: NodeID, target: NodeID, incarnation: UInt64, attempt: UInt64) {
        self.cluster = cluster
        self.node = node
        self.target = target
        self.incarnation = incarnation
        self.attempt = attempt
    }

    package static let magic = Array("MILLRACE".utf8)
    package static let version: UInt16 = 3

    /// The result of reading a hello.
    package enum Reading: Equatable {
        case hello(Hello)
        /// The sender speaks another version of the protocol. The rest of its hello is not read.
        case otherVersion(UInt16)
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: Self.magic)
        writer.write(Self.version)
        writer.write(cluster)
        writer.write(node.rawValue)
        writer.write(target.rawValue)
        writer.write(incarnation)
        writer.write(attempt)
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> Reading {
        var reader = ByteReader(slice: body)
        do {
            guard try reader.read(rawCount: magic.count).elementsEqual(magic) else {
                throw ProtocolViolation("a hello without the magic word: not a Millrace peer")
            }
            let version = try reader.read(UInt16.self)
            guard version == Self.version else { return .otherVersion(version) }
            let hello = Hello(
                cluster: try reader.read(), node: NodeID(try reader.read()), target: NodeID(try reader.read()),
                incarnation: try reader.read(), attempt: try reader.read())
            try reader.finish()
            return .hello(hello)
        } catch let violation as ProtocolViolation {
            throw violation
        } catch {
            throw ProtocolViolation("a malformed hello: \(error)")
        }
    }
}

/// Says why a connection is refused. It is the last frame on it.
///
///     reason  UInt8
///     text    counted UTF-8, for the operator of the refused node
package struct Refusal: Equatable, Sendable {
    package enum Reason: UInt8, Sendable, CaseIterable {
        case otherVersion = 1
        case otherCluster = 2
        case wrongNode = 3
        case duplicateNode = 4
        case unknownNode = 5
        /// The same two processes keep another connection. Nothing is wrong.
        case redundant = 6
        case violation = 7
        /// The node has the maximum number of embedded clients.
        case tooManyClients = 8
        /// The token is missing or wrong.
        case unauthorised = 9
        /// The client does not read its messages.
        case tooSlow = 10
        /// A node connected to the port for embedded clients, or a client to the port for nodes.
        case wrongPort = 11
        /// The node was started without a secret, and the other one with one.
        case noSecret = 12
        /// The nodes do not have the same secret.
        case otherSecret = 13
        /// Like ``unknownNode``, from a node that does not belong to a cluster itself.
        case noCluster = 14
        /// A reason that only newer versions know.
        case unknown = 255
    }

    package var reason: Reason
    package var text: String

    package init(_ reason: Reason, _ text: String) {
        self.reason = reason
        self.text = text
    }

    /// The maximum length of the text, in bytes. Longer text is truncated.
    package static let maximumTextBytes = 1024

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(reason.rawValue)
        writer.write(Self.printable(text))
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> Refusal {
        var reader = ByteReader(slice: body)
        do {
            let reason = try reader.read(UInt8.self)
            let text = try reader.readString(limit: maximumTextBytes)
            return Refusal(Reason(rawValue: reason) ?? .unknown, printable(text))
        } catch {
            throw ProtocolViolation("a malformed refusal: \(error)")
        }
    }

    /// Makes untrusted text safe for logs: replaces control characters and truncates it at ``maximumTextBytes``.
    package static func printable(_ text: String) -> String {
        var clean = String.UnicodeScalarView()
        var bytes = 0
        for scalar in text.unicodeScalars {
            let next: Unicode.Scalar
            switch scalar.properties.generalCategory {
            case .control, .format, .lineSeparator, .paragraphSeparator: next = " "
            default: next = scalar
            }
            bytes += UTF8.width(next)
            guard bytes <= maximumTextBytes else { break }
            clean.append(next)
        }
        return String(clean)
    }
}
