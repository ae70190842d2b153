import HTTPTypes
import MillraceBasics
import MillraceLimiterCore

/// What a request's header says about which call it is: its `Idempotency-Key` or its `Millrace-Call`, and perhaps its
/// `Millrace-Attempt`.
struct Invocation {
    /// Where its id comes from.
    enum Origin {
        case caller
        /// A client has drawn it. Only a meter or a very slow rate uses it.
        case automatic
        /// The same, but it has also come as the idempotency key, so any rule uses it.
        case insisted
    }

    private(set) var key: IdempotencyKey
    /// The key as its caller has written it, for the journal.
    private let text: [UInt8]
    var attempt: Attempt?
    private(set) var origin: Origin = .caller

    /// The invocation of a change of keys; nil without an idempotency key. Never ask this of a proxy's check: its
    /// fields are a visitor's.
    init?(of head: HTTPRequest, field name: HTTPField.Name = .idempotencyKey) throws(Problem) {
        let remedy: String = "send one id of 1 to \(IdempotencyKey.maximumBytes) bytes, such as a UUID"
        guard let found = try Self.value(of: name, in: head, remedy: remedy, Invocation.init(field:)) else {
            return nil
        }
        self = found
    }

    /// The same for a call for tokens. Only one that `isUndoable` has an attempt.
    init?(ofCall head: HTTPRequest, isUndoable: Bool) throws(Problem) {
        let remedy: String = "send one random text of 1 to \(Attempt.maximumBytes) bytes with all attempts of a call"
        let (chosen, automatic): (Invocation?, Invocation?) = try (Self(of: head), Self(of: head, field: .call))
        let attempt: Attempt? =
            isUndoable && (chosen ?? automatic) != nil
            ? try Self.value(of: .attempt, in: head, remedy: remedy) { Attempt($0) } : nil
        self.init(chosen: chosen, automatic: automatic, attempt: attempt)
        if !isUndoable { self.attempt = nil }
    }

    /// Joins what a call's fields say. Its caller's own key wins over another automatic id.
    init?(chosen: Invocation?, automatic: Invocation?, attempt: Attempt?) {
        guard let named = chosen ?? automatic else { return nil }
        self = named
        if automatic?.key == key { origin = chosen == nil ? .automatic : .insisted }
        self.attempt = attempt ?? (origin == .caller ? nil : .only)
    }

    /// The id that a proxy has given its request. The request may be checked under several rules, and counts in each.
    init?(ofProxy field: String, for bucket: BucketID) {
        self.init(field: field)
        var scoped = ByteWriter()
        key.encode(into: &scoped)
        scoped.write(bucket)
        let bytes: [UInt8] = scoped.bytes
        (key, origin) = (IdempotencyKey(bytes.span.bytes)!, .automatic)
    }

    /// What a call for these keys takes to the log; nil if its automatic id is ignored.
    func used(by directory: RuleDirectory?, usesAutomaticIDs: (RuleDirectory) -> Bool) -> Invocation? {
        guard origin != .caller else { return self }
        guard let directory, origin == .insisted || usesAutomaticIDs(directory) else { return nil }
        var used: Invocation = self
        used.key = key.automatic
        return used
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
    static let call = HTTPField.Name("Millrace-Call")!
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
