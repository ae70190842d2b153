import MillraceLimiterCore

/// Reads where a rule wants to be counted.
extension RuleReader {
    /// Nil after a problem.
    mutating func countedBy(_ node: Document?, beside accounts: AccountParts?, path: String) -> CountedBy? {
        guard let node else { return .either }
        guard let value = CountedBy.allCases.first(where: { $0.name == text(node) }) else {
            let names: [String] = CountedBy.allCases.map(\.name)
            report(
                node.position,
                "\(path): field 'countedBy': found \(node.summary); expected \(names.joined(separator: ", "))"
                    + hint(text(node) ?? "", among: names))
            return nil
        }
        guard value == .owners, let accounts else { return value }
        let hasQuota: Bool = !accounts.quotas.isEmpty || accounts.plans.contains { $0.quotas?.isEmpty == false }
        guard hasQuota || accounts.blockFor != nil else { return value }
        let field: String = hasQuota ? "quota" : "blockFor"
        report(
            node.position,
            "\(path): field 'countedBy': found 'owners', but only the log can count a rule with '\(field)': "
                + "remove 'countedBy' or '\(field)'")
        return nil
    }
}
