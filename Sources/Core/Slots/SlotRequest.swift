public import MillraceBasics
public import MillraceLimiterCore

/// A caller's request to take, renew or give back a slot.
public enum SlotRequest: Hashable, Sendable {
    /// A slot of `key`. `id` is random, and names the slot from then on. `client` names the client whose share the slot
    /// counts towards; it may be empty. If no slot is free, the caller waits up to `wait` nanoseconds.
    case take(SlotID, rule: String, key: [UInt8], client: String, wait: Int64)
    case renew(SlotID)
    case giveBack(SlotID)

    public var id: SlotID {
        switch self {
        case .take(let id, _, _, _, _), .renew(let id), .giveBack(let id): id
        }
    }
}

/// The answer to a ``SlotRequest``.
public enum SlotAnswer: Hashable, Sendable {
    /// The caller has the slot until `lease` nanoseconds after it *sent* the request. If the node has kept the slot
    /// for it, `id` names the slot instead of the request's id. That never happens to embedded clients.
    case granted(slot: Int, generation: UInt64, lease: Int64, id: SlotID? = nil)
    case refused(SlotRefusal)
    /// The slot is free for others.
    case givenBack
    /// The caller has no such slot: it was given back, its lease has expired, or its rule has fewer slots now.
    case unknown
    /// Nobody could decide in time. If it was a request for a slot, the caller has none.
    case unavailable(Decision.Cause)
}

extension SlotRequest {
    /// Throws if no correct caller could have sent this.
    public func validate() throws(InvalidValue) {
        guard case .take(_, let rule, let key, let client, let wait) = self else { return }
        guard rule.utf8.count <= Rule.maximumNameLength else {
            throw InvalidValue("a rule's name of \(rule.utf8.count) bytes")
        }
        guard (1...Rule.maximumKeyBytes).contains(key.count) else { throw InvalidValue("a key of \(key.count) bytes") }
        guard client.utf8.count <= Concurrency.maximumClientBytes else {
            throw InvalidValue("a client's name of \(client.utf8.count) bytes")
        }
        guard (0...Rule.maximumDelay).contains(wait) else { throw InvalidValue("a wait of \(wait) ns for a slot") }
    }
}

/// Hands out slots: a node's runtime, or a stand-in in tests.
public protocol SlotHandler: Sendable {
    /// Safe to call from any thread. Each request gets exactly one answer.
    func submit(_ request: SlotRequest, reply: @escaping @Sendable (SlotAnswer) -> Void)
    /// Withdraws a caller's pending request for a slot.
    func withdraw(_ slot: SlotID)
}
