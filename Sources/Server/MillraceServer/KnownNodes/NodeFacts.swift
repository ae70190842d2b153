import MillraceBasics
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceRESPFrontend
import WriteAheadLog

/// What a node tells the others about itself. It is not in the log, because it may change with each start.
///
///     version      counted UTF-8
///     respAddress  counted UTF-8   `HOST:PORT`; empty without a Redis port
///     phase        UInt8           ``Phase``
///     disk         UInt8           1 if it is nearly full
///     unsupported  counted texts   what Redis clients have sent in vain
///     more         UInt8           how many of those are left out
///     digests      counted pairs   an entry's index and the state's checksum, each UInt64
///     rulesFile    UInt8           1 if it is invalid or refused
///     folder       two UInt64      the oldest entry in its data folder, and that of its newest snapshot
///     renewal      UInt64          the entry at which it asks all nodes to renew their folders
///     overloaded   counted texts   the rules whose calls it refuses for overload; left out if there is none
///
/// A starting node leaves out the last three fields, and later versions may add fields at the end.
struct NodeFacts: Equatable, Sendable {
    /// Whether Redis clients should use the node. A process goes through the phases in this order.
    enum Phase: UInt8, Sendable {
        case starting = 0
        case serving = 1
        case stopping = 2
    }

    var version: String
    /// Where Redis clients reach the node; nil if they do not.
    var respAddress: Address?
    var phase: Phase = .starting
    var isDiskNearlyFull: Bool = false
    var unsupported: [String] = []
    var moreUnsupported: UInt8 = 0
    /// The node's state at the last entries that the leader has named, oldest first.
    var digests: [StateDigest] = []
    var isRulesFileRefused: Bool = false
    /// Nil until the node has told it.
    var folder: FolderSpan?
    var wantedRenewal: LogIndex = 0
    var overloadedRules: [String] = []

    static let maximumOverloadedRules: Int = 4

    /// Nodes do not finish a digest at the same moment, so the one before is needed too.
    static let maximumDigests: Int = 2

    /// Whether its release is older than 0.6.0. Such a node would serve in a log format that this one only reads.
    var isTooOld: Bool { version.split(separator: ".").compactMap { Int($0) }.lexicographicallyPrecedes([0, 6]) }

    /// The facts of a node that tells none.
    static let ofFirstVersion = NodeFacts(version: "0.1.0", respAddress: nil)

    private static let maximumVersionBytes: Int = 64
    /// A host, its brackets, a colon and a port.
    private static let maximumAddressBytes: Int = Address.maximumHostBytes + 8

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(version)
        writer.write(respAddress?.description ?? "")
        writer.write(phase.rawValue)
        writer.write(isDiskNearlyFull)
        writer.write(each: unsupported) { $0.write($1) }
        writer.write(moreUnsupported)
        writer.write(each: digests) { writer, digest in
            writer.write(digest.entry)
            writer.write(digest.checksum)
        }
        writer.write(isRulesFileRefused)
        guard let folder else { return writer.bytes }
        for index in [folder.oldest, folder.snapshot, wantedRenewal] { writer.write(index) }
        if !overloadedRules.isEmpty { writer.write(each: overloadedRules) { $0.write($1) } }
        return writer.bytes
    }
}

extension NodeFacts {
    /// Nil if the bytes are malformed. Terminals and replies show the texts, so they must be plain.
    init?(decoding bytes: ArraySlice<UInt8>) {
        var reader = ByteReader(slice: bytes)
        guard let version: String = try? reader.readString(limit: Self.maximumVersionBytes),
            let address: String = try? reader.readString(limit: Self.maximumAddressBytes),
            let phase: UInt8 = try? reader.read(), !version.isEmpty, Self.isPlain(version), Self.isPlain(address)
        else { return nil }
        self.init(
            version: version, respAddress: try? Address(parsing: address), phase: Phase(rawValue: phase) ?? .stopping)
        // A node of an earlier release sends fewer fields, and its version is enough to refuse it.
        do { try readDetails(from: &reader) } catch { guard isTooOld else { return nil } }
    }

    private mutating func readDetails(from reader: inout ByteReader) throws(DecodingFailure) {
        isDiskNearlyFull = try reader.readBool()
        let texts: [String] = try reader.readEach(limit: UnsupportedRequests.maximumShown, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> String in try reader.readString(limit: 256)
        }
        unsupported = texts.filter { $0.utf8.allSatisfy { (0x20...0x7E).contains($0) } }
        let more: UInt8 = try reader.read()
        if !unsupported.isEmpty { moreUnsupported = more }
        digests = try reader.readEach(limit: Self.maximumDigests, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> StateDigest in
            try StateDigest(entry: reader.read(), checksum: reader.read())
        }
        isRulesFileRefused = try reader.readBool()
        folder = try? FolderSpan(oldest: reader.read(), snapshot: reader.read())
        wantedRenewal = (try? reader.read()) ?? 0
        let rules: [String]? = try? reader.readEach(limit: Self.maximumOverloadedRules, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> String in
            try reader.readString(limit: Rule.maximumNameLength)
        }
        overloadedRules = (rules ?? []).filter { $0.utf8.allSatisfy { (0x20...0x7E).contains($0) } }
    }

    /// Whether a text has only the characters of versions and addresses.
    static func isPlain(_ text: String) -> Bool {
        text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "+-._:%[]".contains($0)) }
    }
}
