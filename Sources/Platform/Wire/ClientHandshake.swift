package import MillraceBasics

/// The first frame of an embedded client.
///
///     magic    8 bytes   "MILLRACE", as in a node's hello
///     version  UInt16    everything after it depends on it, and what the node may send
///     name     counted UTF-8, for logs
///     token    counted UTF-8; empty for none
package struct ClientHello: Equatable, Sendable {
    package var name: String
    package var token: String
    /// The version of the client protocol that the client speaks.
    package var version: UInt16

    package init(name: String, token: String, version: UInt16 = ClientHello.version) {
        self.name = name
        self.token = token
        self.version = version
    }

    /// The version of the client protocol in this code.
    package static let version: UInt16 = 6
    /// The version that added trial rules, recordings and figures.
    package static let versionWithRecordings: UInt16 = 2
    /// The version that added quotas, plans, blocks and requests about keys.
    package static let versionWithAccounts: UInt16 = 3
    /// The version that added whole calls: reservations, their ends, and several permits.
    package static let versionWithCalls: UInt16 = 4
    /// The version that added rules whose rates the log counts.
    package static let versionWithHomes: UInt16 = 5
    /// The version that added reserved tokens to answers, refusals that need credits, undo, progress and labels.
    package static let versionWithReservedTokens: UInt16 = 6
    /// The oldest version that nodes still speak. They do not send newer features to its clients.
    package static let oldestVersion: UInt16 = 1
    /// The maximum length of a name, in bytes.
    package static let maximumNameBytes = 128
    /// The maximum length of a token, in bytes.
    package static let maximumTokenBytes = 1024

    package enum Reading: Equatable {
        case hello(ClientHello)
        case otherVersion(UInt16)
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: Hello.magic)
        writer.write(version)
        writer.write(name)
        writer.write(token)
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> Reading {
        var reader = ByteReader(slice: body)
        do {
            guard try reader.read(rawCount: Hello.magic.count).elementsEqual(Hello.magic) else {
                throw ProtocolViolation("a client hello without the magic word: not a Millrace client")
            }
            let version = try reader.read(UInt16.self)
            guard isKnown(version) else { return .otherVersion(version) }
            let hello = ClientHello(
                name: try reader.readString(limit: maximumNameBytes),
                token: try reader.readString(limit: maximumTokenBytes), version: version)
            try reader.finish()
            return .hello(hello)
        } catch let violation as ProtocolViolation {
            throw violation
        } catch {
            throw ProtocolViolation("a malformed client hello: \(error)")
        }
    }

    package static func isKnown(_ version: UInt16) -> Bool { (oldestVersion...Self.version).contains(version) }
}

/// A node's answer to a client that it accepts.
///
///     version      UInt16    that of the client's hello
///     node         UInt32
///     incarnation  UInt64
package struct ClientWelcome: Equatable, Sendable {
    package var node: NodeID
    package var incarnation: UInt64
    package var version: UInt16

    package init(node: NodeID, incarnation: UInt64, version: UInt16 = ClientHello.version) {
        self.node = node
        self.incarnation = incarnation
        self.version = version
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(version)
        writer.write(node.rawValue)
        writer.write(incarnation)
        return writer.bytes
    }

    package static func read(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) -> ClientWelcome {
        var reader = ByteReader(slice: body)
        do {
            let version = try reader.read(UInt16.self)
            guard ClientHello.isKnown(version) else {
                throw ProtocolViolation("the node replied with client protocol \(version)")
            }
            let welcome = ClientWelcome(
                node: NodeID(try reader.read()), incarnation: try reader.read(), version: version)
            try reader.finish()
            return welcome
        } catch let violation as ProtocolViolation {
            throw violation
        } catch {
            throw ProtocolViolation("a malformed welcome: \(error)")
        }
    }
}
