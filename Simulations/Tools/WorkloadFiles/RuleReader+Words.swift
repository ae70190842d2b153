import MillraceRuleFiles

extension RuleReader {
    /// One of a few words.
    mutating func word(_ node: Document, name: String, path: String, of words: [String]) -> String? {
        if let word = text(node), words.contains(word) { return word }
        let hint: String = self.hint(text(node) ?? "", among: words)
        report(
            node.position,
            "\(path): field '\(name)': found \(node.summary)\(hint); expected " + words.joined(separator: ", "))
        return nil
    }
}
