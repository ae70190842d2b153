import MillraceRuleFiles

/// Reads one entry of `faults`.
struct FaultReader {
    private let node: Document
    private let path: String
    private let targets: TargetReader

    init(_ node: Document, path: String, targets: TargetReader) {
        // A tool that follows YAML 1.1 reads `on` as a flag, and writes it back as `true`.
        let entries: [Document.Entry] = node.entries.map {
            Document.Entry(key: $0.key == "true" ? "on" : $0.key, position: $0.position, value: $0.value)
        }
        (self.node, self.path, self.targets) = (
            Document(content: .map(entries), position: node.position), path, targets
        )
    }

    /// Nil after a problem.
    func fault(_ reader: inout RuleReader) -> PlannedFault? {
        guard let kind = kind(&reader), let fields = reader.fields(of: node, path: path, known: fieldNames(of: kind)),
            let value = fields[kind.rawValue]
        else { return nil }
        let time: Measure = .time(PlannedFault.times)
        let at: Int64? = required("at", time, in: fields, example: "5s", &reader)
        let duration: Int64?? = fields["for"].map { time.read($0, path: path, name: "for", reader: &reader) }
        let target: FaultTarget? = target(of: kind, value, on: fields["on"], &reader)
        let amount: Int64? = amount(of: kind, value, in: fields, &reader)
        guard let at, duration != .some(nil), let target, let amount else { return nil }
        var fault = PlannedFault(at: at, duration: duration ?? nil, kind: kind, target: target, amount: amount)
        fault.position = node.position
        if case .rule = kind.syntax.value {
            fault.change = PlannedRuleChange(rule: value.scalar ?? "", fields, path: path, reader: &reader)
        }
        return fault
    }

    private func kind(_ reader: inout RuleReader) -> FaultKind? {
        let named: [Document.Entry] = node.entries.filter { FaultKind(rawValue: $0.key) != nil }
        if named.count == 1 { return FaultKind(rawValue: named[0].key) }
        if named.count > 1 {
            reader.report(
                named[1].position,
                "\(path): found '\(named[0].key)' and '\(named[1].key)': give each fault its own entry")
            return nil
        }
        let words: [String] = FaultKind.allCases.map(\.rawValue)
        let allowed: String = words.joined(separator: ", ")
        if let entry = node.entries.first(where: { !["at", "for", "on"].contains($0.key) }) {
            reader.report(
                entry.position,
                "\(path): unknown fault '\(Document.excerpt(entry.key))'\(reader.hint(entry.key, among: words)); "
                    + "allowed: \(allowed)")
        } else {
            reader.report(
                node.position,
                "\(path): expected a fault such as {at: 5s, for: 10s, crash: leader}; allowed: \(allowed)")
        }
        return nil
    }

    private func fieldNames(of kind: FaultKind) -> [String] {
        let syntax: FaultKind.Syntax = kind.syntax
        let names: [String?] = [
            "at", syntax.lasts ? "for" : nil, kind.rawValue, syntax.on.map { _ in "on" }, syntax.detail?.name,
        ]
        guard case .rule = syntax.value else { return names.compactMap { $0 } }
        return names.compactMap { $0 } + PlannedRuleChange.fieldNames
    }

    private func target(of kind: FaultKind, _ value: Document, on: Document?, _ reader: inout RuleReader)
        -> FaultTarget?
    {
        switch kind.syntax.value {
        case .nodes:
            let target: FaultTarget? = targets.target(value, path: path, name: kind.rawValue, reader: &reader)
            guard kind == .partition, target?.nodes(of: targets.nodes)?.count == targets.nodes else { return target }
            reader.report(value.position, "\(path): field 'partition' names all nodes: name those on one side")
            return nil
        case .allNodes:
            if value.scalar == "all" { return .all }
            reader.report(value.position, "\(path): field '\(kind.rawValue)': found \(value.summary); expected all")
            return nil
        case .amount, .rule:
            guard let on else { return kind.syntax.on?.standard ?? .all }
            let target: FaultTarget? = targets.target(on, path: path, name: "on", reader: &reader)
            guard kind.syntax.on == .oneNode, target?.nodes(of: targets.nodes)?.count ?? 1 > 1 else { return target }
            reader.report(on.position, "\(path): field 'on': '\(kind.rawValue)' takes one node, not several")
            return nil
        }
    }

    private func amount(
        of kind: FaultKind, _ value: Document, in fields: [String: Document], _ reader: inout RuleReader
    ) -> Int64? {
        if case .amount(let measure) = kind.syntax.value {
            return measure.read(value, path: path, name: kind.rawValue, reader: &reader)
        }
        guard let detail = kind.syntax.detail else { return 0 }
        if fields[detail.name] == nil, let standard = detail.standard { return standard }
        let measure: Measure =
            if case .node = detail.measure { .count(1...Int64(targets.nodes)) } else { detail.measure }
        return required(detail.name, measure, in: fields, example: "2", &reader)
    }

    private func required(
        _ name: String, _ measure: Measure, in fields: [String: Document], example: String, _ reader: inout RuleReader
    ) -> Int64? {
        if let value = fields[name] { return measure.read(value, path: path, name: name, reader: &reader) }
        reader.report(node.position, "\(path): field '\(name)' is missing: write \(name): \(example)")
        return nil
    }
}
