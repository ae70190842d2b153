import MillraceLimiterCore
package import MillraceRuleFiles

/// Reads a recording piece by piece. Errors name the line, what was found there and what is allowed.
///
///     var reader = RecordingReader(file: "minute.jsonl")
///     while let bytes = … { try reader.take(bytes) }
///     let recording = try reader.finish()
package struct RecordingReader {
    /// The maximum length of the first line, which has the rules and the keys.
    package static let maximumHeadBytes = 16 << 20
    /// The maximum length of the other lines.
    package static let maximumLineBytes = 1_024

    private let file: String
    private let maximumRequests: Int
    private var lines: LineSplitter
    private var recording: Recording?

    package init(file: String, maximumRequests: Int = Recording.maximumRequests) {
        self.file = file
        self.maximumRequests = maximumRequests
        lines = LineSplitter(file: file)
    }

    package mutating func take(_ bytes: [UInt8]) throws(RuleFileError) {
        let documents = try lines.take(bytes) {
            $0 == 1 ? RecordingReader.maximumHeadBytes : RecordingReader.maximumLineBytes
        }
        for document in documents { try add(document) }
    }

    /// The whole recording, once all bytes have been read.
    package mutating func finish() throws(RuleFileError) -> Recording {
        if let last = try lines.last() { try add(last) }
        guard var recording else { throw .malformed(file, .start, "the file is empty: expected a recording") }
        guard !recording.requests.isEmpty else {
            throw .malformed(file, .start, "the recording has no requests: record while there is traffic")
        }
        // The lines of different nodes may be a little out of order.
        let order = recording.requests.indices.sorted {
            (recording.requests[$0].at, $0) < (recording.requests[$1].at, $1)
        }
        recording.requests = order.map { recording.requests[$0] }
        return recording
    }

    private mutating func add(_ document: Document) throws(RuleFileError) {
        guard recording != nil else {
            recording = try RecordingHead.read(document, file: file)
            return
        }
        guard recording!.requests.count < maximumRequests else {
            throw .malformed(
                file, document.position,
                "more than \(maximumRequests) requests: record for a shorter time, or a smaller part of the keys")
        }
        let request = try request(document, keys: recording!.keys.count, duration: recording!.duration)
        recording!.requests.append(request)
    }

    /// Reads a request. Fields that this version does not know are skipped.
    private func request(
        _ document: Document, keys: Int, duration: Int64
    ) throws(RuleFileError) -> Recording.Request {
        guard case .map(let entries) = document.content else {
            throw .malformed(file, document.position, "found \(document.summary); expected a request in braces")
        }
        var (at, key, cost, node): (Int64?, Int?, Int64?, Int?)
        var outcome: Recording.Outcome?
        var plan: String?
        var (isCritical, isCharge) = (false, false)
        for entry in entries {
            switch entry.key {
            case "at":
                // The range check also rejects NaN.
                guard let seconds = entry.value.number, (0...Recording.maximumSeconds).contains(seconds),
                    case let time = Int64((seconds * 1e9).rounded()), time <= duration
                else { throw wrong(entry, "seconds from 0 to the end of the recording") }
                at = time
            case "key": key = Int(try integer(entry, 0...Int64(keys - 1)))
            case "cost": cost = try integer(entry, 0...RuleFile.maximumTokens)
            case "node": node = Int(try integer(entry, 1...Int64(UInt32.max)))
            case "outcome":
                outcome = entry.value.outcome
                if outcome == nil { throw wrong(entry, "allowed, limited, shadowed or unavailable") }
            case "priority":
                guard case .text(let name) = entry.value.content, let priority = Priority(name: name) else {
                    throw wrong(entry, "normal or critical")
                }
                isCritical = priority == .critical
            case "plan":
                guard case .text(let name) = entry.value.content, Rule.isName(name) else {
                    throw wrong(entry, "the name of a plan")
                }
                plan = name
            case "charge":
                guard case .bare(let word) = entry.value.content, ["true", "false"].contains(word) else {
                    throw wrong(entry, "true or false")
                }
                isCharge = word == "true"
            default: continue
            }
        }
        guard let at, let key, let cost, let node, let outcome else {
            throw .malformed(file, document.position, "a request needs the fields at, node, key, cost and outcome")
        }
        var request = Recording.Request(
            at: at, key: key, cost: cost, node: node, isCritical: isCritical, outcome: outcome)
        (request.isCharge, request.plan) = (isCharge, plan)
        return request
    }

    private func integer(_ entry: Document.Entry, _ range: ClosedRange<Int64>) throws(RuleFileError) -> Int64 {
        guard case .bare(let text) = entry.value.content, let value = Int64(text), range.contains(value) else {
            throw wrong(entry, "a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return value
    }

    private func wrong(_ entry: Document.Entry, _ expected: String) -> RuleFileError {
        .malformed(
            file, entry.value.position,
            "field '\(Document.excerpt(entry.key))': found \(entry.value.summary); expected \(expected)")
    }
}

extension Document {
    /// The value as a number, which may have a fraction.
    var number: Double? { if case .bare(let text) = content { Double(text) } else { nil } }

    /// What the recorder says about a request.
    fileprivate var outcome: Recording.Outcome? {
        switch content {
        case .text("allowed"): .allowed
        case .text("limited"): .refused
        case .text("shadowed"): .shadowed
        case .text("unavailable"): .unanswered
        default: nil
        }
    }
}
