/// Why a rule lives in the log.
public enum MoveCause: UInt8, Sendable {
    /// It has a quota, `blockFor` or `countedBy: log`.
    case rule
    case idempotencyKey
    case reservation
    case severalPermits
    /// A request of Envoy has brought a limit of its own for one of its keys.
    case ownLimit

    /// Completes "the log counts this rule because of …".
    public var text: String {
        switch self {
        case .rule: "its quota, blockFor or countedBy"
        case .idempotencyKey: "a call with an idempotency key"
        case .reservation: "a reservation"
        case .severalPermits: "a call for several permits"
        case .ownLimit: "a request of Envoy with its own limit"
        }
    }
}
