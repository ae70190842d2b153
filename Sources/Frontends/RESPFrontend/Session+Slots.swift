import MillraceConnections
import MillraceLimiterCore
package import MillraceSlots

/// The commands for slots, which limit concurrency.
extension Session {
    /// `MR.ENTER rule key [CLIENT name] [WAIT milliseconds]`. The reply is an identifier, the slot, its generation and
    /// the lease in milliseconds, or nothing if no slot is free in time.
    mutating func enter(_ bytes: UnsafeRawBufferPointer) {
        let key = parser.argument(2, in: bytes)
        guard (1...Rule.maximumKeyBytes).contains(key.count) else {
            return refuse(.longKeys, "ERR the key is \(key.count) bytes long; use 1 to \(Rule.maximumKeyBytes)")
        }
        var (client, wait) = ("", Int64(0))
        for i in stride(from: 3, to: parser.argumentCount, by: 2) {
            let word = Session.text(parser.argument(i, in: bytes)).uppercased()
            guard i + 1 < parser.argumentCount, word == "CLIENT" || word == "WAIT" else {
                return refuse(
                    .badArguments, "ERR syntax error: only CLIENT name and WAIT milliseconds can follow the key")
            }
            if word == "CLIENT" {
                let name = parser.argument(i + 1, in: bytes)
                guard name.count <= Concurrency.maximumClientBytes else {
                    return refuse(
                        .badArguments,
                        "ERR the client's name has \(name.count) bytes, but the maximum is \(Concurrency.maximumClientBytes)"
                    )
                }
                client = String(decoding: name, as: UTF8.self)
            } else {
                guard let given = integer(i + 1, bytes) else { return }
                guard given >= 0 else { return refuse(.badArguments, "ERR WAIT must be 0 or more") }
                wait = min(given, Rule.maximumDelay / 1_000_000) * 1_000_000
            }
        }
        var generator = SystemRandomNumberGenerator()
        ask(
            .take(
                SlotID(from: &generator), rule: String(decoding: parser.argument(1, in: bytes), as: UTF8.self),
                key: Array(key),
                client: client, wait: wait))
    }

    /// `MR.RENEW id` and `MR.LEAVE id`. The replies are the lease in milliseconds and 1, or 0 if there is no such slot
    /// any more.
    mutating func slot(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        guard let id = SlotID(Session.text(parser.argument(1, in: bytes))) else {
            return refuse(
                .badArguments, "ERR a slot's identifier has 32 hexadecimal digits: use the one that MR.ENTER returned")
        }
        ask(command == .renew ? .renew(id) : .giveBack(id))
    }

    private mutating func ask(_ request: SlotRequest) {
        counts.add(.submitted)
        slotRequests.append((replies.append(.waitingForSlot(request)), request))
    }

    /// Handles the answer to a request for a slot. Returns whether a reply was waiting for it.
    package mutating func answered(_ number: UInt32, _ answer: SlotAnswer) -> Bool {
        guard case .waitingForSlot(let request) = replies[number] else { return false }
        let mark = output.count
        switch answer {
        case .granted(let slot, let generation, let lease, let kept):
            if case .renew = request {
                output.integer(lease / 1_000_000)
            } else {
                output.array(count: 4)
                output.bulk((kept ?? request.id).description)
                output.integer(Int64(slot))
                output.integer(Int64(clamping: generation))
                output.integer(lease / 1_000_000)
            }
        case .givenBack: output.integer(1)
        case .unknown: if case .take = request { output.null() } else { output.integer(0) }
        case .refused(.noSlots):
            let text: String = "ERR no such rule, or it limits no slots; give the rule a field 'concurrency'"
            if case .take(_, let rule, _, _, _) = request {
                noteRejection(.unknownRule, "'\(rule.prefix(80))': \(text)")
            }
            output.error(text)
        case .refused(.tooMany):
            output.error(
                "ERR \(SlotTable.maximumClaims) callers have a slot or wait for one; try again when some have given theirs back"
            )
        case .refused(.full), .refused(.forgotten): output.null()
        case .unavailable(.timeout):
            output.error("CLUSTERDOWN no majority of the nodes answered in time; try again, or ask another node")
        case .unavailable(let cause): output.error(cause.errorText)
        }
        let bytes = output.cut(from: mark)
        if case .take(let id, _, _, _, _) = request, case .granted(_, _, _, let kept) = answer {
            replies[number] = .granted(kept ?? id, bytes)
        } else {
            replies[number] = .bytes(bytes)
        }
        return true
    }

    /// The slots that the client is waiting for.
    package var awaitedSlots: [SlotID] {
        replies.waiting.compactMap { reply in
            if case .waitingForSlot(.take(let id, _, _, _, let wait)) = reply, wait > 0 { id } else { nil }
        }
    }

    /// The slots that were granted to the client but not yet reported to it.
    package var unknownSlots: [SlotID] {
        replies.waiting.compactMap { if case .granted(let id, _) = $0 { id } else { nil } }
    }
}
