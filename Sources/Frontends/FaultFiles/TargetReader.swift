import MillraceRuleFiles

/// Reads the zones of a scenario, and the targets of its faults.
struct TargetReader {
    private struct Zone {
        var name: String
        /// Nil if they have a problem.
        var nodes: [Int]?
    }

    let nodes: Int
    private var zones: [Zone] = []

    private static let maximumZones: Int = 32

    init(nodes: Int, zones node: Document?, reader: inout RuleReader) {
        self.nodes = nodes
        guard let node else { return }
        guard case .map(let entries) = node.content, entries.count <= TargetReader.maximumZones else {
            reader.report(
                node.position,
                "field 'zones': found \(node.summary); expected up to \(TargetReader.maximumZones) names with their "
                    + "nodes, such as {a: [1, 2], b: [3]}")
            return
        }
        for entry in entries {
            let path: String = "zone '\(Document.excerpt(entry.key))'"
            if FaultTarget.words.contains(entry.key) {
                reader.report(entry.position, "\(path): this word has a meaning in faults: choose another name")
            } else if !TargetReader.isName(entry.key) {
                reader.report(
                    entry.position, "\(path): a name is a letter and up to 62 letters, digits, '.', '_' and '-'")
            }
            zones.append(Zone(name: entry.key, nodes: list(entry.value, path: path, name: entry.key, reader: &reader)))
        }
    }

    func target(_ node: Document, path: String, name: String, reader: inout RuleReader) -> FaultTarget? {
        if case .list = node.content {
            return list(node, path: path, name: name, reader: &reader).map { .group($0, zone: nil) }
        }
        if node.entries.count == 1, let load = node["ownerOfLoad"] {
            return reader.integer(load, path: path, name: "ownerOfLoad", range: 0...999).map { .owner(load: Int($0)) }
        }
        let word: String = node.scalar ?? ""
        if word == "leader" { return .leader }
        if word == "all" { return .all }
        if let moment = FaultTarget.Moment(rawValue: word) { return .moment(moment) }
        if let zone = zones.first(where: { $0.name == word }) { return zone.nodes.map { .group($0, zone: word) } }
        if WholeNumber(word) != nil { return number(node, path: path, name: name, reader: &reader).map { .node($0) } }
        let names: [String] = zones.map { Document.excerpt($0.name) }
        let hint: String = word.count > 1 ? reader.hint(word, among: names + FaultTarget.words) : ""
        reader.report(
            node.position,
            "\(path): field '\(name)': found \(node.summary)\(hint); "
                + "expected a node, a list of nodes, a zone (\(names.isEmpty ? "none" : names.joined(separator: ", "))), "
                + "\(FaultTarget.words.joined(separator: ", ")) or {ownerOfLoad: 0}")
        return nil
    }

    private static func isName(_ text: String) -> Bool {
        text.first?.isLetter == true && text.utf8.count < 64
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    /// The number of a node.
    private func number(_ node: Document, path: String, name: String, reader: inout RuleReader) -> Int? {
        reader.integer(node, path: path, name: name, range: 1...Int64(nodes)).map { Int($0) }
    }

    /// One node or a list of them, in ascending order.
    private func list(_ node: Document, path: String, name: String, reader: inout RuleReader) -> [Int]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        let numbers: [Int] = items.compactMap { number($0, path: path, name: name, reader: &reader) }
        guard numbers.count == items.count else { return nil }
        guard !numbers.isEmpty, Set(numbers).count == numbers.count else {
            reader.report(
                node.position, "\(path): field '\(name)': expected one or more different nodes, such as [1, 2]")
            return nil
        }
        return numbers.sorted()
    }
}
