public import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners

/// Encodes and decodes the messages between nodes.
///
///     version  UInt8    ``version``
///     kind     UInt8    ``Kind``
///     body              the fields, fixed-width and little-endian
///
/// The decoder trusts nothing. It checks every count against a named limit and against the rest of the input before it
/// allocates memory for it. Every message has exactly one encoding, so a decoded message encodes to the same bytes
/// again. The receiver checks whether the numbers make sense (``CoordinationMessage/validate()`` and Raft's own
/// validation).
public enum PeerCodec {
    static let version: UInt8 = 3

    /// The kind of a message; the raw value is its byte. Raft's kinds count from 1, those between owners and holders
    /// from 32.
    enum Kind: UInt8 {
        case preVote = 1
        case preVoteResponse = 2
        case vote = 3
        case voteResponse = 4
        case append = 5
        case appendResponse = 6
        case appendRejection = 7
        case heartbeat = 8
        case heartbeatResponse = 9
        case snapshotChunk = 10
        case snapshotResponse = 11
        case staleTerm = 12
        case forward = 13
        case unmatched = 14
        case timeoutNow = 15
        /// A ``vote`` in an election that the leader asked for.
        case transferVote = 16
        case forgotten = 17
        case removed = 18
        case read = 19
        case readResponse = 20
        case report = 32
        case answer = 33
        case verdicts = 34
        case handOver = 35
        case mayStop = 36
        case readAxes = 37
        case axes = 38
        case formation = 48
        case transferLeadership = 49
    }

    /// Limits for messages whose types have none of their own. With Raft's default configuration, no correct node comes
    /// near them. A receiver refuses larger messages.
    public enum Limits {
        /// The maximum number of entries in one append. By default, Raft sends at most 8,192.
        public static let entries = 16_384
        /// The maximum payload of an entry or a forwarded proposal, in bytes. By default, Raft accepts 1 MiB.
        public static let payloadBytes = 4 << 20
        /// The maximum piece of a snapshot, in bytes. By default, Raft sends 256 KiB.
        public static let snapshotChunkBytes = 4 << 20
    }

    /// Encodes a message, in one pass and usually with one allocation.
    ///
    /// The message must be within the limits that ``decode(_:)`` checks. No correct node exceeds them.
    public static func encode(_ message: PeerMessage) -> [UInt8] {
        switch message {
        case .raft(let message): encode(message)
        case .coordination(let message): encode(message)
        case .formation(let notice): encode(notice)
        case .transferLeadership(let target): encodeTransfer(to: target)
        }
    }

    private static func encode(_ message: CoordinationMessage) -> [UInt8] {
        var writer: ByteWriter
        switch message {
        case .report(let report):
            writer = self.writer(.report, bytes: report.encodedSize)
            report.encode(into: &writer)
            if let addressee = report.addressee { writer.write(addressee) }
        case .answer(let answer):
            writer = self.writer(.answer, bytes: answer.encodedSize)
            answer.encode(into: &writer)
        case .verdicts(let conversation, let batch):
            writer = self.writer(.verdicts, bytes: 8 + batch.encodedSize)
            writer.write(conversation)
            batch.encode(into: &writer)
        case .handOver(let range, let epoch):
            writer = self.writer(.handOver, bytes: 9)
            writer.write(range.rawValue)
            writer.write(epoch)
        case .mayStop(let incarnation):
            writer = self.writer(.mayStop, bytes: 8)
            writer.write(incarnation)
        case .readAxes(let incarnation, let askedAt):
            writer = self.writer(.readAxes, bytes: 16)
            writer.write(incarnation)
            writer.write(askedAt.ns)
        case .axes(let incarnation, let askedAt, let readings):
            writer = self.writer(.axes, bytes: 20 + 17 * readings.count)
            writer.write(incarnation)
            writer.write(askedAt.ns)
            writer.write(readings)
        }
        return writer.bytes
    }

    /// Decodes a message. Throws if the bytes are not a valid message, or if there are bytes after it.
    ///
    /// It needs one pass, and memory in proportion to the input, whatever the counts in the message say.
    public static func decode(_ bytes: ArraySlice<UInt8>) throws(DecodingFailure) -> PeerMessage {
        var reader = ByteReader(slice: bytes)
        let rawVersion = try reader.read(UInt8.self)
        guard rawVersion == version else {
            throw DecodingFailure(
                "peer messages of format \(rawVersion) are not known to this version of Millrace, which speaks format "
                    + "\(version): upgrade the older of the two nodes")
        }
        let raw = try reader.read(UInt8.self)
        guard let kind = Kind(rawValue: raw) else {
            throw DecodingFailure(
                "peer messages of kind \(raw) are not known to this version of Millrace: upgrade this node")
        }
        let message = try decodeBody(of: kind, from: &reader)
        try reader.finish()
        return message
    }

    private static func decodeBody(
        of kind: Kind, from reader: inout ByteReader
    ) throws(DecodingFailure) -> PeerMessage {
        switch kind {
        case .report:
            var report = try Report(from: &reader)
            if reader.remaining > 0 { report.addressee = try reader.read(UInt64.self) }
            return .coordination(.report(report))
        case .answer:
            return .coordination(.answer(try Answer(from: &reader)))
        case .verdicts:
            return .coordination(.verdicts(conversation: try reader.read(), try VerdictBatch(from: &reader)))
        case .handOver:
            return .coordination(.handOver(range: try reader.readRange(), epoch: try reader.read()))
        case .mayStop: return .coordination(.mayStop(incarnation: try reader.read()))
        case .readAxes:
            return .coordination(.readAxes(incarnation: try reader.read(), askedAt: ClockTime(ns: try reader.read())))
        case .axes:
            let (incarnation, askedAt): (UInt64, Int64) = (try reader.read(), try reader.read())
            return .coordination(
                .axes(incarnation: incarnation, askedAt: ClockTime(ns: askedAt), try reader.readStamps()))
        case .formation: return .formation(try FormationNotice(from: &reader))
        case .transferLeadership:
            let target = try reader.read(UInt32.self)
            return .transferLeadership(to: target == 0 ? nil : NodeID(target))
        case .preVote, .preVoteResponse, .vote, .voteResponse, .append, .appendResponse, .appendRejection, .heartbeat,
            .heartbeatResponse, .snapshotChunk, .snapshotResponse, .staleTerm, .forward, .unmatched,
            .timeoutNow, .transferVote, .forgotten, .removed, .read, .readResponse:
            return .raft(try decodeRaft(kind, from: &reader))
        }
    }

    private static func encode(_ notice: FormationNotice) -> [UInt8] {
        var writer = writer(.formation, bytes: 64)
        writer.write(each: notice.founders) { $0.write($1.rawValue) }
        writer.write(notice.address)
        writer.write(notice.disk)
        writer.write(notice.receiverDisk)
        return writer.bytes
    }

    private static func encodeTransfer(to target: NodeID?) -> [UInt8] {
        var writer = writer(.transferLeadership, bytes: 4)
        writer.write(target?.rawValue ?? 0)
        return writer.bytes
    }

    /// A writer that begins with the version and the kind, and has room for a body of `bytes`.
    static func writer(_ kind: Kind, bytes: Int) -> ByteWriter {
        var writer = ByteWriter(capacity: 2 + bytes)
        writer.write(version)
        writer.write(kind.rawValue)
        return writer
    }
}

extension FormationNotice {
    fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
        let founders = try reader.readEach(limit: ClusterMembers.maximumCount, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> NodeID in NodeID(try reader.read())
        }
        self.init(
            founders: founders, address: try reader.readAddress(), disk: try reader.read(),
            receiverDisk: try reader.read())
    }
}
