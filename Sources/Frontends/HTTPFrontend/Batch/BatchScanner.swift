import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Cuts the body of `POST /v1/batch` into its calls, and the ids that it releases.
///
/// In a copy of the body, it overwrites the members that a call's own request has in its path and its header with
/// spaces. What is left of each call is that request's body, so one scanner reads both.
struct BatchScanner {
    /// What a body has.
    struct Batch {
        var calls: [Result<JoinedCall, Problem>]
        var released: [IdempotencyKey]
    }

    private struct Entry {
        var range: Range<Int>
        var members = JoinedCall.Members()
        var problem: Problem?
    }

    /// What can be wrong with a member that is valid JSON.
    private enum Fault {
        case noString, givenTwice

        func problem(ofField name: String) -> Problem {
            switch self {
            case .noString: .malformed("the field '\(name)' is not a valid string", remedy: "send Unicode in quotes")
            case .givenTwice: .malformed("the field '\(name)' is given twice", remedy: "give it once")
            }
        }
    }

    private var blanked: ByteBuffer
    private var entries: [Entry] = []
    private var released: [IdempotencyKey] = []

    /// The maximum number of calls, and the maximum length of the body in bytes.
    static let maximumCalls: Int = 1_024
    static let maximumBytes: Int = 1 << 20

    /// Throws if the body as a whole is wrong.
    static func scan(_ body: ByteBuffer, acceptsProblem: Bool) throws(Problem) -> Batch {
        var scanner = BatchScanner(blanked: body.slice())
        do { try scanner.readBatch(body.readableBytesUInt8Span) } catch {
            guard scanner.entries.count <= maximumCalls else {
                var problem: Problem = .tooLarge("a batch", maximum: maximumBytes)
                problem.detail = "a batch may have at most \(maximumCalls) calls"
                throw problem
            }
            throw .malformed(
                "body, byte \(error.offset): \(error.message)",
                remedy: #"send JSON such as {"calls":[{"rule":"api","key":"ann"},{"rule":"api","key":"bob"}]}"#)
        }
        let calls: [Result<JoinedCall, Problem>] = scanner.entries.map { entry in
            Result { () throws(Problem) in
                if let problem = entry.problem { throw problem }
                let own: ByteBuffer? = scanner.blanked.getSlice(at: entry.range.lowerBound, length: entry.range.count)
                return try JoinedCall(
                    entry.members, in: body.readableBytesUInt8Span, body: own!, acceptsProblem: acceptsProblem)
            }
        }
        return Batch(calls: calls, released: scanner.released)
    }

    private mutating func readBatch(_ body: Span<UInt8>) throws(ScanError) {
        var (json, missing): (JSONScanner, [String]) = (JSONScanner(), ["calls", "release"])
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let start: Int = json.offset
            let name: String = try json.name(body)
            guard missing.contains(name) else {
                throw ScanError(offset: start, message: "a batch has only the fields 'calls' and 'release', once each")
            }
            missing.removeAll { $0 == name }
            let hasCalls: Bool = name == "calls"
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                guard hasCalls else { return try readReleased(&json, body) }
                try readCall(&json, body)
                if entries.count > BatchScanner.maximumCalls { throw json.error("too many calls", body) }
            }
        }
        json.skipSpace(body)
        guard missing.count < 2 else { throw ScanError(offset: json.offset, message: "the field 'calls' is missing") }
        guard json.offset == body.count else { throw json.error("unexpected data after the object", body) }
    }

    private mutating func readReleased(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
        let start: Int = json.offset
        guard let id = try json.string(body, field: "release").withBytes(in: body, { IdempotencyKey($0.bytes) }) else {
            throw ScanError(offset: start, message: "an id in 'release' is empty or too long")
        }
        released.append(id.automatic)
    }

    private mutating func readCall(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
        var entry = Entry(range: json.offset..<json.offset)
        if json.offset < body.count, body[json.offset] == UInt8(ascii: "{") {
            var (lastEnd, hasKept): (Int, Bool) = (json.offset + 1, false)
            try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                let start: Int = json.offset
                let isKept: Bool = try BatchScanner.readMember(&json, body, into: &entry)
                // The comma before a member stays only between two that stay.
                let end: Int = !isKept ? json.offset : hasKept ? lastEnd : start
                if end > lastEnd { blanked.setRepeatingByte(UInt8(ascii: " "), count: end - lastEnd, at: lastEnd) }
                (lastEnd, hasKept) = (json.offset, hasKept || isKept)
            }
        } else {
            // Its own scanner says what is wrong with it.
            try json.skipValue(body)
        }
        entry.range = entry.range.lowerBound..<json.offset
        entries.append(entry)
    }

    /// Returns whether the member belongs to the call's own body.
    private static func readMember(_ json: inout JSONScanner, _ body: Span<UInt8>, into entry: inout Entry)
        throws(ScanError) -> Bool
    {
        let name: JSONScanner.Text = try json.exactName(body)
        let fault: Fault?
        if name.is("idempotencyKey", in: body) {
            fault = try read(&json, body, into: &entry.members.idempotencyKey)
        } else if name.is("automaticId", in: body) {
            fault = try read(&json, body, into: &entry.members.automaticID)
        } else if name.is("attempt", in: body) {
            fault = try read(&json, body, into: &entry.members.attempt)
        } else if name.is("do", in: body) {
            fault = try read(&json, body, into: &entry.members.kind)
        } else if name.is("id", in: body) {
            fault = try read(&json, body, into: &entry.members.reservation)
        } else {
            try json.skipValue(body)
            return true
        }
        if let fault, entry.problem == nil { entry.problem = fault.problem(ofField: name.string(in: body)) }
        return false
    }

    /// Reads a string, or `null`.
    private static func read(_ json: inout JSONScanner, _ body: Span<UInt8>, into member: inout JSONScanner.Text?)
        throws(ScanError) -> Fault?
    {
        if json.take(word: "null", body) { return nil }
        let (start, isRepeated): (JSONScanner, Bool) = (json, member != nil)
        do { member = try json.string(body, field: "value") } catch {
            json = start
            try json.skipValue(body)
            return .noString
        }
        return isRepeated ? .givenTwice : nil
    }
}
