/// How a domain changes, descriptor by descriptor. A change of a limit's number is a change of its rule instead.
public struct DomainDifference: Equatable, Sendable, Decodable {
    /// What happens to the domain as a whole.
    public enum Kind: String, Sendable, Decodable {
        case added, changed, deleted
    }

    /// The change of one descriptor's effect, or of the way of counting.
    public struct Change: Equatable, Sendable, Decodable {
        public var descriptor: String
        /// Nil if the descriptor is new.
        public var before: String?
        /// Nil if the descriptor is removed.
        public var after: String?
    }

    public var domain: String
    public var kind: Kind
    public var descriptors: [Change]
    /// Whether descriptors have changed places. Of several patterns that match, the first counts.
    public var reordered: Bool

    /// Nil if nothing changes.
    public init?(from old: DomainOutline?, to new: DomainOutline?) {
        guard let name = (new ?? old)?.domain else { return nil }
        let (before, after) = (old?.descriptors ?? [], new?.descriptors ?? [])
        let was = Dictionary(before.map { ($0.descriptor, $0.effect) }) { first, _ in first }
        let kept = Set(after.map(\.descriptor))
        domain = name
        kind = old == nil ? .added : new == nil ? .deleted : .changed
        descriptors =
            after.filter { was[$0.descriptor] != $0.effect }
            .map { Change(descriptor: $0.descriptor, before: was[$0.descriptor], after: $0.effect) }
            + before.filter { !kept.contains($0.descriptor) }.map {
                Change(descriptor: $0.descriptor, before: $0.effect)
            }
        reordered = before.map(\.descriptor).filter(kept.contains) != after.map(\.descriptor).filter { was[$0] != nil }
        guard let old, let new else { return }
        if old.counting != new.counting {
            // A descriptor with spaces would be in quotes.
            let change = Change(
                descriptor: "way of counting", before: old.counting, after: new.counting)
            descriptors.insert(change, at: 0)
        }
        if descriptors.isEmpty, !reordered { return nil }
    }

    /// The change for people: `+` for what is new, `-` for what is removed, and `~` for what changes.
    public var lines: [String] {
        let sign: String = kind == .added ? "+" : kind == .deleted ? "-" : "~"
        return ["\(sign) domain \(DomainOutline.word(domain))"]
            + descriptors.map { RuleDifference.line($0.descriptor, from: $0.before, to: $0.after) }
            + (reordered ? ["    ~ the order of the descriptors"] : [])
    }
}
