import MillraceLimiterCore

/// An idempotency key, with its text and its call's labels for the journal.
struct CallIdentity {
    let text: String
    let key: IdempotencyKey
    let note: CallNote

    /// Without a text, it draws an automatic id. Throws if the text or the labels are invalid.
    init(_ text: String? = nil, labels: [String: String] = [:]) throws(MillraceClientError) {
        let isAutomatic: Bool = text == nil
        let text: String = text ?? CallIdentity.randomText()
        self.text = text
        // The key and the note drop one pair of quotes, and the text's own quotes must count.
        let quoted: String = "\"\(text)\""
        guard let key = IdempotencyKey(quoted) else {
            throw MillraceClientError(
                .invalidKey, "an idempotency key must have 1 to \(IdempotencyKey.maximumBytes) bytes: use a UUID")
        }
        let pairs: [CallNote.Label] = labels.sorted { $0.key < $1.key }.map { (Array($0.utf8), Array($1.utf8)) }
        do {
            (self.key, note) = (isAutomatic ? key.automatic : key, try CallNote(id: Array(quoted.utf8), labels: pairs))
        } catch {
            throw MillraceClientError(.invalidLabels, "\(error)")
        }
    }

    private static func randomText() -> String {
        var bits = UInt128.random(in: 0 ... .max)
        return String(unsafeUninitializedCapacity: 25) { text in
            for i in 0..<25 {
                let digit = UInt8(bits & 31)
                text[i] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
                bits >>= 5
            }
            return 25
        }
    }

    /// Nil without a text.
    static func given(_ text: String?) throws(MillraceClientError) -> CallIdentity? {
        text == nil ? nil : try CallIdentity(text)
    }
}

extension Call {
    /// The same call under an id.
    consuming func identified(by id: CallIdentity?) -> Call { idempotent(by: id?.key).noted(id?.note) }

    /// The same for an acquire or a reservation, as a new invocation that can be undone.
    consuming func invoked(under id: CallIdentity?) -> Call {
        guard let id else { return self }
        return identified(by: id).attempted(as: id.key.isAutomatic ? .only : Attempt(random: .random(in: 1 ... .max)))
    }
}

extension PendingRequest {
    /// The call that takes it back: the undo of an invocation, or the cancel of any other reservation.
    var reversal: Call? {
        guard let idempotencyKey, let attempt else {
            guard case .reserve(let id, _, _) = joint?.kind else { return nil }
            return Call(ending: id, actual: 0)
        }
        guard joint?.kind != .undo else { return nil }
        let permits: [JointCall.Permit] = joint?.permits ?? [.init(bucket: bucket, key: key, cost: cost)]
        return Call(undoing: permits, key: idempotencyKey, attempt: attempt).noted(note)
    }
}
