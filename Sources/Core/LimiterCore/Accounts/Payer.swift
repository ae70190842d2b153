/// What can pay for a token in place of the quota.
public enum Payer: UInt8, CaseIterable, Sendable {
    case credits, overage

    /// The column of an export that has its tokens, and the field of a change that sets them.
    package var column: String {
        switch self {
        case .credits: "fromCredits"
        case .overage: "overage"
        }
    }
}
