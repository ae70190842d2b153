import HTTPTypes
import MillraceLimiterCore

/// What a request's header says about which call it is: its `Idempotency-Key`, and perhaps its `Millrace-Attempt`.
struct Invocation {
    let key: IdempotencyKey
    /// The key as its caller has written it, for the journal.
    private let text: [UInt8]
    var attempt: Attempt?

    /// The invocation of a call that cannot be undone; nil without a key. Never ask this of a proxy's check: its fields
    /// are a visitor's.
    init?(of head: HTTPRequest) throws(Problem) {
        let remedy: String = "send one id of 1 to \(IdempotencyKey.maximumBytes) bytes, such as a UUID"
        guard let found = try Self.value(of: .idempotencyKey, in: head, remedy: remedy, Invocation.init(field:))
        else { return nil }
        self = found
    }

    /// The same for an acquire, a reservation or their undo, which may name an attempt.
    init?(undoable head: HTTPRequest) throws(Problem) {
        try self.init(of: head)
        let remedy: String = "send one random text of 1 to \(Attempt.maximumBytes) bytes with all attempts of a call"
        attempt = try Self.value(of: .attempt, in: head, remedy: remedy) { Attempt($0) }
    }

    /// The key in a field's value. Parameters are part of it, or `"Dune";page=1` and `"Dune";page=2` would be billed
    /// as one call.
    init?(field: String) {
        guard let text = IdempotencyField.text(of: field) else { return nil }
        self.init(text: Array(text.utf8))
    }

    /// Nil if the key is empty or too long.
    init?(text: [UInt8]) {
        guard let key = IdempotencyKey(text.span.bytes) else { return nil }
        (self.key, self.text) = (key, text)
    }

    /// What its lines in the journal say. The labels must have been checked.
    func note(with labels: [CallNote.Label]? = nil) -> CallNote {
        try! CallNote(id: text, labels: labels ?? [])
    }

    private static func value<Value>(
        of name: HTTPField.Name, in head: HTTPRequest, remedy: String, _ parse: (String) -> Value?
    ) throws(Problem) -> Value? {
        let values: [String] = head.headerFields[values: name]
        guard let text = values.first else { return nil }
        guard values.count == 1 else { throw .malformed("'\(name)' is given twice", remedy: remedy) }
        guard let value = parse(text) else {
            throw .malformed("'\(name)' is empty, too long, or not valid UTF-8", remedy: remedy)
        }
        return value
    }
}

extension HTTPField.Name {
    static let idempotencyKey = HTTPField.Name("Idempotency-Key")!
    static let attempt = HTTPField.Name("Millrace-Attempt")!
    static let replayed = HTTPField.Name("Idempotent-Replayed")!
}

extension Call {
    /// The same call with the key and the attempt of an invocation.
    @inline(__always)
    consuming func made(by invocation: Invocation?, note: CallNote? = nil) -> Call {
        guard let invocation else { return self }
        return idempotent(by: invocation.key).attempted(as: invocation.attempt).noted(note)
    }
}

extension KeyRequest {
    /// Gives it the key of an invocation. Such requests are rare, so the text goes along under any rule.
    mutating func make(by invocation: Invocation?) { (idempotencyKey, note) = (invocation?.key, invocation?.note()) }
}
