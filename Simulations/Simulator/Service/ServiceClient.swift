import MillraceSlots

/// The client library in one process of a user's service.
///
/// Each method calls `then` at most once, in an event of its own. It never does so if the process dies.
protocol ServiceClient: AnyObject {
    /// Gets a verdict, and waits for the call's turn. `then` gets nil if the client gives up.
    func ask(_ call: ClientCall, then: @escaping (Verdict<ClientCall.Answer>?) -> Void)

    /// Repeats a call until it gets a verdict, since the bill depends on it.
    func deliver(_ call: ClientCall, then: @escaping (ClientCall.Answer) -> Void)

    /// Takes, renews or gives back a slot. `request` makes each attempt, with what is left of the `wait` for a free
    /// slot. The `timeout` follows that wait. A grant always has its slot's id.
    func ask(
        slot request: @escaping (_ wait: Int64) -> SlotRequest, wait: Int64, within timeout: Int64,
        then: @escaping (Verdict<SlotAnswer>?) -> Void
    )

    /// Runs `body` after `delay`, or once the process is awake again.
    func after(_ delay: Int64, _ body: @escaping () -> Void)

    /// Whether its process is up and has its rules. Otherwise the service takes no work.
    var isRunning: Bool { get }

    /// Whether it has no undo left to send.
    var isIdle: Bool { get }
}

/// An answer that decides a call.
struct Verdict<Answer> {
    var answer: Answer
    /// When the attempt that got it was sent.
    var sent: Int64
    /// Nil for an embedded client.
    var node: Int?
}

extension SlotAnswer {
    /// The same answer, in which a grant names its slot. Nil if it decides nothing.
    func verdict(on request: SlotRequest) -> SlotAnswer? {
        switch self {
        case .granted(let slot, let generation, let lease, let kept):
            .granted(slot: slot, generation: generation, lease: lease, id: kept ?? request.id)
        case .unavailable, .refused(.forgotten): nil
        case .refused, .givenBack, .unknown: self
        }
    }
}
