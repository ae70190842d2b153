/// Collects the parts of a node's rules until all have arrived.
public struct RuleAssembly: Sendable {
    private var parts: [ClientRules] = []

    public init() {}

    /// Takes the next part. Once all have arrived, it returns the whole, with all rules in the last part.
    ///
    /// A node sends the parts of a version in order. A part that does not follow the last one is dropped, together with
    /// those before it.
    public mutating func add(_ part: ClientRules) -> ClientRules? {
        if part.part == 0 { parts = [] }
        guard part.part == parts.count, parts.last.map({ $0.version == part.version && $0.parts == part.parts }) ?? true
        else {
            parts = []
            return nil
        }
        parts.append(part)
        guard parts.count == part.parts else { return nil }
        var whole = part
        whole.rules = parts.flatMap(\.rules)
        parts = []
        return whole
    }
}
