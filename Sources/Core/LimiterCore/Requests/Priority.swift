/// How important a request is. It makes a difference only if the rule keeps tokens for critical requests.
public enum Priority: UInt8, Hashable, Sendable, CaseIterable, BitwiseCopyable {
    /// May use its bucket down to what the rule keeps for critical requests.
    case normal = 0
    /// May use all of its bucket.
    case critical = 1

    /// The priority with this name, as used in requests; nil if there is none.
    public init?(name: String) {
        guard let known = Priority.allCases.first(where: { $0.name == name }) else { return nil }
        self = known
    }

    /// The name, as used in requests.
    public var name: String {
        switch self {
        case .normal: "normal"
        case .critical: "critical"
        }
    }
}
