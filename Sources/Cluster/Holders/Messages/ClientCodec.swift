public import MillraceBasics
public import MillraceLimiterCore
import MillraceOperations
import MillraceSlots

/// Encodes and decodes the messages between embedded clients and their node. They follow the same rules as messages
/// between nodes, and their kinds start at 64.
///
///     version  UInt8    ``formatVersion``
///     kind     UInt8    ``Kind``
///     body
public enum ClientCodec {
    /// The first byte of each message.
    package static let formatVersion: UInt8 = 3

    enum Kind: UInt8 {
        case rules = 64
        case report = 65
        case answer = 66
        case verdicts = 67
        case goodbye = 68
        case slotRequest = 69
        case slotAnswer = 70
        case slotWanted = 71
        case record = 72
        case recorded = 73
        case figures = 74
        case accountOperations = 75
        case accountAnswers = 76
        case keyRequest = 77
        case keyAnswer = 78
        case keyBlocked = 79
        case call = 80
        case callReply = 81
        case turn = 82
        case release = 83
    }

    /// The message as bytes. Cost: one pass over it, and usually one allocation.
    public static func encode(_ message: ClientMessage) -> [UInt8] {
        switch message {
        case .rules(let rules):
            return encodeBeginning(of: rules) + encode(rules.rules)
        case .report(let report):
            var writer = writer(.report, bytes: report.encodedSize)
            report.encode(into: &writer)
            return writer.bytes
        case .answer(let answer):
            var writer = writer(.answer, bytes: answer.encodedSize)
            answer.encode(into: &writer)
            return writer.bytes
        case .verdicts(let conversation, let batch):
            var writer = writer(.verdicts, bytes: 8 + batch.encodedSize)
            writer.write(conversation)
            batch.encode(into: &writer)
            return writer.bytes
        case .goodbye:
            return writer(.goodbye, bytes: 0).bytes
        case .slotRequest(let number, let request):
            var writer = writer(.slotRequest, bytes: 128)
            writer.write(number)
            writer.write(request)
            return writer.bytes
        case .record(let sampled):
            var writer = writer(.record, bytes: 5)
            writer.write(sampled != nil)
            if let sampled { writer.write(sampled) }
            return writer.bytes
        case .recorded(let batch):
            var writer = writer(.recorded, bytes: 4 + batch.count)
            writer.write(counted: batch)
            return writer.bytes
        case .figures(let figures):
            var writer = writer(.figures, bytes: 128)
            figures.encode(into: &writer)
            return writer.bytes
        case .slotWanted(let id):
            var writer = writer(.slotWanted, bytes: 16)
            writer.write(id)
            return writer.bytes
        case .slotAnswer(let number, let answer):
            var writer = writer(.slotAnswer, bytes: 32)
            writer.write(number)
            writer.write(answer)
            return writer.bytes
        case .accountOperations(let first, let operations):
            var writer = writer(.accountOperations, bytes: 12 + 48 * operations.count)
            writer.write(first)
            writer.write(operations)
            return writer.bytes
        case .accountAnswers(let answers):
            var writer = writer(.accountAnswers, bytes: 4 + 96 * answers.count)
            writer.write(each: answers) { writer, numbered in
                writer.write(numbered.number)
                writer.write(numbered.answer)
            }
            return writer.bytes
        case .keyRequest(let number, let request):
            var writer = writer(.keyRequest, bytes: 128)
            writer.write(number)
            writer.write(request)
            return writer.bytes
        case .keyAnswer(let number, let answer):
            var writer = writer(.keyAnswer, bytes: 128)
            writer.write(number)
            writer.write(answer)
            return writer.bytes
        case .call(let number, let call):
            var writer = writer(.call, bytes: 128)
            writer.write(number)
            call.encode(into: &writer)
            return writer.bytes
        case .callReply(let number, let reply):
            var writer = writer(.callReply, bytes: 256)
            writer.write(number)
            reply.encode(into: &writer)
            return writer.bytes
        case .turn(let name, let turn):
            var writer = writer(.turn, bytes: 256)
            writer.write(name)
            writer.write(turn)
            return writer.bytes
        case .release(let ids):
            var writer = writer(.release, bytes: 4 + 8 * ids.count)
            writer.write(automatic: ids)
            return writer.bytes
        case .keyBlocked(let request):
            var writer = writer(.keyBlocked, bytes: 128)
            writer.write(request)
            return writer.bytes
        }
    }

    /// Encodes the header of a rules message. ``encode(_:)-([VersionedRule])`` encodes the long body, which all clients
    /// can share.
    public static func encodeBeginning(of rules: ClientRules) -> [UInt8] {
        var writer = writer(.rules, bytes: 64)
        writer.write(rules.node.node.rawValue)
        writer.write(rules.node.incarnation)
        writer.write(rules.cluster.id)
        writer.write(rules.cluster.secretHigh)
        writer.write(rules.cluster.secretLow)
        writer.write(rules.cluster.rho)
        writer.write(rules.version)
        writer.write(rules.part)
        writer.write(rules.parts)
        return writer.bytes
    }

    public static func encode(_ rules: [VersionedRule]) -> [UInt8] {
        var writer = ByteWriter(capacity: 4 + rules.count * 128)
        writer.write(each: rules) { $0.write($1) }
        return writer.bytes
    }

    /// Decodes a message. Throws if the bytes are not a valid message, or if there are bytes after it.
    ///
    /// Cost: one pass; memory in proportion to the input, whatever its counts say.
    public static func decode(_ bytes: ArraySlice<UInt8>) throws(DecodingFailure) -> ClientMessage {
        var reader = ByteReader(slice: bytes)
        let version = try reader.read(UInt8.self)
        guard version == formatVersion else {
            throw DecodingFailure(
                "client messages of format \(version) are not known to this version of Millrace, which speaks format "
                    + "\(formatVersion): upgrade the older side")
        }
        let raw = try reader.read(UInt8.self)
        guard let kind = Kind(rawValue: raw) else {
            throw DecodingFailure(
                "client messages of kind \(raw) are not known to this version of Millrace: upgrade it")
        }
        let message: ClientMessage
        switch kind {
        case .rules: message = .rules(try decodeRules(from: &reader))
        case .report: message = .report(try Report(from: &reader))
        case .answer: message = .answer(try Answer(from: &reader))
        case .verdicts:
            message = .verdicts(conversation: try reader.read(), try VerdictBatch(from: &reader))
        case .goodbye: message = .goodbye
        case .slotWanted: message = .slotWanted(try reader.readSlotID())
        case .record: message = .record(sampled: try reader.readBool() ? try reader.read() : nil)
        case .figures: message = .figures(try ClientFigures(from: &reader))
        case .recorded: message = .recorded(Array(try reader.readCounted()))
        case .slotRequest: message = .slotRequest(number: try reader.read(), try reader.readSlotRequest())
        case .slotAnswer: message = .slotAnswer(number: try reader.read(), try reader.readSlotAnswer())
        case .accountOperations:
            message = .accountOperations(first: try reader.read(), try reader.readAccountOperations())
        case .accountAnswers:
            message = .accountAnswers(
                try reader.readEach(limit: AccountOperation.maximumPerBatch, bytesEach: 40) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> NumberedAnswer in
                    NumberedAnswer(number: try reader.read(), answer: try reader.readAccountAnswer())
                })
        case .keyRequest: message = .keyRequest(number: try reader.read(), try reader.readKeyRequest())
        case .keyAnswer: message = .keyAnswer(number: try reader.read(), try reader.readKeyAnswer())
        case .call: message = .call(number: try reader.read(), try NamedCall(from: &reader))
        case .callReply: message = .callReply(number: try reader.read(), try CallReply.read(from: &reader))
        case .turn: message = .turn(name: try reader.read(), try reader.readGivenUpTurn())
        case .release: message = .release(try reader.readAutomaticIDs())
        case .keyBlocked: message = .keyBlocked(try reader.readKeyRequest())
        }
        try reader.finish()
        return message
    }

    private static func writer(_ kind: Kind, bytes: Int) -> ByteWriter {
        var writer = ByteWriter(capacity: 2 + bytes)
        writer.write(formatVersion)
        writer.write(kind.rawValue)
        return writer
    }

    private static func decodeRules(from reader: inout ByteReader) throws(DecodingFailure) -> ClientRules {
        ClientRules(
            node: NodeProcessID(node: NodeID(try reader.read()), incarnation: try reader.read()),
            cluster: ClientRules.Cluster(
                id: try reader.read(), secretHigh: try reader.read(), secretLow: try reader.read(),
                rho: try reader.read()), version: try reader.read(), part: try reader.read(), parts: try reader.read(),
            rules: try reader.readEach(limit: RuleDirectory.maximumRules, bytesEach: 16) {
                (reader: inout ByteReader) throws(DecodingFailure) -> VersionedRule in
                var read: VersionedRule = try reader.readVersionedRule()
                if read.rule.keySource != .address { read.rule = read.rule.withSecretKeys }
                return read
            })
    }
}
