package import Basics

/// The first frame of each side. It says who the sender is, and which node it wants to reach.
///
///     magic        8 bytes   "MILLRACE"
///     version      UInt16    everything after it depends on it
///     cluster      UInt64    the cluster's number; 0 if the sender does not belong to one yet
///     node         UInt32    the sender
///     target       UInt32    the node that the sender wants to reach; 0 for any
///     incarnation  UInt64    of the sender
///     attempt      UInt64    the dialler's number for this dial (``PairState``); the listener repeats it
///
/// In version 2, `cluster` is counted UTF-8: the list of all members. Nodes speak it only with peers that support
/// nothing newer, during a rolling upgrade.
package struct Hello: Equatable, Sendable {
    /// How a hello names the sender's cluster.
    package enum Cluster: Equatable, Sendable {
        /// 0 if the sender does not belong to one yet.
        case number(UInt64)
        /// The list of all members, in the form that ``Hello/abbreviated(members:)`` returns.
        case members(String)
    }

    package var cluster: Cluster
    package var node: NodeID
    package var target: NodeID
    package var incarnation: UInt64
    package var attempt: UInt64

    package init(cluster: Cluster, node: NodeID, target: NodeID, incarnation: UInt64, attempt: UInt64) {
        self.cluster = cluster
        self.node = node
        self.target = target
        self.incarnation = incarnation
        self.attempt = attempt
    }

    package static let magic = Array("MILLRACE".utf8)
    /// The newest version of the protocol that this code knows, and the one before.
    package static let version: UInt16 = 3
    package static let oldVersion: UInt16 = 2
    /// The maximum length of ``Cluster/members(_:)``, in bytes.
    package static let maximumMembersBytes = 1024

    /// The version of the protocol that the sender speaks on this connection.
    package var version: UInt16 {
        switch cluster {
        case .number: Self.version
        case .members: Self.oldVersion
        }
    }

    /// The result of reading a hello.
    package enum Reading: Equatable {
        case hello(Hello)
        /// The sender speaks another version of the protocol. The rest of its hello is not read.
        case otherVersion(UInt16)
    }

    /// The member list in the format of version 2. A long list is truncated, and a hash of the whole list replaces the
    /// rest.
    package static func abbreviated(members: String) -> String {
        guard members.utf8.count > maximumMembersBytes else { return members }
        // FNV-1a is enough to tell clusters apart. It does not protect them.
        let hash = FNV1a.hash(Array(members.utf8))
        // If the cut splits a character, the text may become three bytes longer.
        return String(decoding: members.utf8.prefix(maximumMembersBytes - 32), as: UTF8.self)
            + "…" + String(hash, radix: 16)
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: Self.magic)
        writer.write(version)
        switch cluster {
        case .number(let number): writer.write(number)
        case .members(let members): writer.write(members)
        }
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
            let cluster: Cluster
            switch try reader.read(UInt16.self) {
            case version: cluster = .number(try reader.read())
            case oldVersion: cluster = .members(try reader.readString(limit: maximumMembersBytes))
            case let other: return .otherVersion(other)
            }
            let hello = Hello(
                cluster: cluster, node: NodeID(try reader.read()), target: NodeID(try reader.read()),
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
