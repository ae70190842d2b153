import MillraceDescriptors
import MillraceLimiterCore

/// Converts a file of envoyproxy/ratelimit to a ``Domain`` and its rules, and collects all problems.
///
/// It accepts and refuses the same files as that service, except for limits that a cluster cannot have. It warns about
/// what that service ignores in silence.
struct DomainReader {
    /// The fields that envoyproxy/ratelimit knows, and `counting`. It accepts each of them at every level, and ignores
    /// those that mean nothing there.
    static let fields = [
        "domain", "key", "value", "descriptors", "rate_limit", "unit", "requests_per_unit", "unlimited", "shadow_mode",
        "quota_mode", "name", "replaces", "detailed_metric", "value_to_metric", "share_threshold", "metadata",
        "counting",
    ]

    /// The kinds of mappings in a file.
    private enum Level: CaseIterable {
        case file, descriptor, limit, replaced

        /// The fields that have an effect there.
        var fields: [String] {
            switch self {
            case .file: ["domain", "descriptors", "counting"]
            case .descriptor:
                [
                    "key", "value", "descriptors", "rate_limit", "shadow_mode", "quota_mode", "detailed_metric",
                    "value_to_metric", "share_threshold", "metadata",
                ]
            case .limit: ["unit", "requests_per_unit", "unlimited", "name", "replaces"]
            case .replaced: ["name"]
            }
        }

        var place: String {
            switch self {
            case .file: "at the top of the file"
            case .descriptor: "in a descriptor, at the depth of 'key'"
            case .limit, .replaced: "below 'rate_limit', indented further"
            }
        }
    }

    private(set) var reader: RuleReader
    private var descriptors: [Descriptor] = []
    private var places: [String: Position] = [:]
    private var counting: Counting?
    private(set) var rules: [Rule] = []

    init(_ reader: RuleReader) {
        self.reader = reader
        // That service reads JSON as YAML, where a number may stand for a text.
        self.reader.isJSON = false
    }

    /// The tree of the whole file; nil if a problem was reported.
    mutating func domain(of root: Document) -> Domain? {
        guard let fields = fields(of: root, path: "the file", at: .file) else { return nil }
        let name = text(fields["domain"], path: "the file", name: "domain")
        guard let name, (1...Domain.maximumNameBytes).contains(name.utf8.count) else {
            reader.reportMissing(
                "domain", in: fields["domain"] ?? root,
                "the file: field 'domain': expected the domain's name, 1 to \(Domain.maximumNameBytes) bytes")
            return nil
        }
        if let node = fields["counting"] { readCounting(node) }
        readDescriptors(fields["descriptors"], under: Place(domain: name))
        return reader.error == nil ? Domain(name: name, descriptors: descriptors, counting: counting) : nil
    }

    private mutating func readCounting(_ node: Document) {
        guard let name = text(node, path: "the file", name: "counting") else { return }
        counting = Counting(name: name)
        guard counting == nil else { return }
        let names: [String] = Counting.allCases.map(\.name)
        reader.report(
            node.position,
            "the file: field 'counting': found '\(Document.excerpt(name))'; expected \(names.joined(separator: ", "))"
                + reader.hint(name, among: names))
    }

    // MARK: Descriptors

    /// A place in the tree.
    private struct Place {
        var domain: String
        var parent: Int?
        var path: [(key: String, value: String)] = []
        /// The path in messages.
        var trail = ""

        /// Its name in messages.
        var text: String { path.isEmpty ? "domain '\(Document.excerpt(domain))'" : "descriptor '\(trail)'" }

        mutating func descend(key: String, value: String) {
            trail += (path.isEmpty ? "" : " > ") + Document.excerpt(value.isEmpty ? key : "\(key)=\(value)")
            path.append((key, value))
        }
    }

    private mutating func readDescriptors(_ node: Document?, under place: Place) {
        guard let node else { return }
        guard case .list(let items) = node.content else {
            reader.report(node.position, "\(place.text): found \(node.summary); expected a list of descriptors")
            return
        }
        guard place.path.count < Domain.maximumDepth else {
            reader.report(node.position, "\(place.text): more than \(Domain.maximumDepth) levels are not possible")
            return
        }
        // The service joins keys and values, and refuses a file where two are the same then.
        var joined: [String: Position] = [:]
        for item in items {
            guard let fields = fields(of: item, path: place.text, at: .descriptor) else { continue }
            let key = text(fields["key"], path: place.text, name: "key") ?? ""
            let value = text(fields["value"], path: place.text, name: "value") ?? ""
            guard !key.isEmpty else {
                reader.reportMissing("key", in: item, "\(place.text): a descriptor has no 'key'")
                continue
            }
            guard max(key.utf8.count, value.utf8.count) <= Descriptor.maximumTextBytes else {
                reader.report(
                    item.position, "\(place.text): at most \(Descriptor.maximumTextBytes) bytes a key and a value")
                continue
            }
            var below = place
            below.descend(key: key, value: value)
            if let first = joined.updateValue(item.position, forKey: value.isEmpty ? key : key + "_" + value) {
                reader.report(
                    item.position, "\(below.text): the same key and value as in line \(first.line): keep one of them")
                continue
            }
            guard descriptors.count < Domain.maximumDescriptors else {
                reader.report(
                    item.position, "\(place.text): more than \(Domain.maximumDescriptors) descriptors: use two domains")
                return
            }
            below.parent = descriptors.count
            descriptors.append(descriptor(fields, at: below, parent: place.parent))
            readDescriptors(fields["descriptors"], under: below)
        }
    }

    private mutating func descriptor(_ fields: [String: Document], at place: Place, parent: Int?) -> Descriptor {
        let (key, value) = place.path[place.path.count - 1]
        var descriptor = Descriptor(parent: parent, key: key, value: value)
        let isShadow = flag(fields["shadow_mode"], path: place.text, name: "shadow_mode")
        let isQuota = flag(fields["quota_mode"], path: place.text, name: "quota_mode")
        for name in ["detailed_metric", "value_to_metric"] { _ = flag(fields[name], path: place.text, name: name) }
        descriptor.sharesBucket = flag(fields["share_threshold"], path: place.text, name: "share_threshold")
        if let node = fields["share_threshold"], descriptor.sharesBucket, !(key + value).contains("*") {
            reader.report(node.position, "\(place.text): 'share_threshold' needs a value with '*'")
        }
        if let node = fields["rate_limit"] {
            descriptor.limit = limit(node, at: place, isShadow: isShadow)
            descriptor.limit?.isQuota = isQuota
        } else {
            for (name, isSet) in [("shadow_mode", isShadow), ("quota_mode", isQuota)] where isSet {
                guard let node = fields[name] else { continue }
                reader.warn(
                    node.position,
                    "\(place.text): '\(name)' has no effect without 'rate_limit' beside it: descriptors below do not inherit it"
                )
            }
        }
        return descriptor
    }

    // MARK: Limits

    private mutating func limit(_ node: Document, at place: Place, isShadow: Bool) -> DescriptorLimit? {
        let path = place.text + ": rate_limit"
        guard let fields = fields(of: node, path: path, at: .limit) else { return nil }
        let name = text(fields["name"], path: path, name: "name") ?? ""
        let replaces = replaces(fields["replaces"], path: path, ownName: name)
        let requests = fields["requests_per_unit"].map { self.requests($0, path: path) } ?? 0
        let unit = text(fields["unit"], path: path, name: "unit") ?? ""
        let known = TimeUnit.allCases.first { $0.name == unit.lowercased() }
        if flag(fields["unlimited"], path: path, name: "unlimited") {
            if known != nil { reader.report(node.position, "\(path): 'unlimited' and 'unit' exclude each other") }
            if let node = fields["requests_per_unit"] {
                reader.warn(node.position, "\(path): 'requests_per_unit' has no effect beside 'unlimited'")
            }
            return DescriptorLimit(.unlimited, name: name, replaces: replaces)
        }
        guard let known else {
            let names = TimeUnit.byLength.map(\.name)
            reader.reportMissing(
                "unit", in: fields["unit"] ?? node,
                "\(path): field 'unit': found '\(Document.excerpt(unit))'; expected \(names.joined(separator: ", "))"
                    + reader.hint(unit, among: names))
            return nil
        }
        guard let requests else { return nil }
        if fields["requests_per_unit"] == nil {
            reader.warn(node.position, "\(path): 'requests_per_unit' is missing, which counts as 0 and allows nothing")
        }
        if requests == 0 {
            guard isShadow else { return DescriptorLimit(.nothing(per: known), name: name, replaces: replaces) }
            // A limit that only watches and allows nothing is the same as none, but may replace others.
            return replaces.isEmpty ? nil : DescriptorLimit(.unlimited, name: name, replaces: replaces)
        }
        guard let rule = rule(requests, per: known, at: place, isShadow: isShadow, position: node.position) else {
            return nil
        }
        return DescriptorLimit(.rule(rule), name: name, replaces: replaces)
    }

    /// Adds the rule for a limit, and returns its name.
    private mutating func rule(
        _ requests: Int64, per unit: TimeUnit, at place: Place, isShadow: Bool, position: Position
    ) -> String? {
        guard requests <= unit.nanoseconds else {
            reader.report(
                position,
                "\(place.text): \(requests) a \(unit.name) are more than \(RuleFile.maximumTokensPerSecond) a second: "
                    + "lower them, or write 'unlimited: true'")
            return nil
        }
        guard rules.count < RuleDirectory.maximumRules else {
            reader.report(
                position,
                "\(place.text): more than \(RuleDirectory.maximumRules) limits are not possible: a descriptor without 'value' "
                    + "gives each value a bucket of its own, so list only the values that need another limit")
            return nil
        }
        let name = Domain.ruleName(domain: place.domain, path: place.path)
        if let first = places.updateValue(position, forKey: name) {
            reader.report(
                position, "\(place.text): its rule would be '\(name)', like that of line \(first.line): change a key")
            return nil
        }
        do {
            rules.append(try (counting ?? .standard).rule(named: name, requests, per: unit, isShadow: isShadow))
            return name
        } catch {
            reader.report(position, "\(place.text): \(error)")
            return nil
        }
    }

    private mutating func replaces(_ node: Document?, path: String, ownName: String) -> [String] {
        guard let node else { return [] }
        guard case .list(let items) = node.content, items.count <= DescriptorLimit.maximumReplaced else {
            reader.report(
                node.position,
                "\(path): field 'replaces': expected a list of at most \(DescriptorLimit.maximumReplaced) names, as in [{name: other}]"
            )
            return []
        }
        return items.compactMap { item in
            guard let fields = fields(of: item, path: "\(path): replaces", at: .replaced) else { return nil }
            let name = text(fields["name"], path: path, name: "name") ?? ""
            if name.isEmpty {
                reader.reportMissing("name", in: item, "\(path): field 'replaces': an entry has no 'name'")
            }
            if !name.isEmpty, name == ownName {
                reader.report(item.position, "\(path): field 'replaces': a limit cannot replace itself")
            }
            return name
        }
    }

    // MARK: Values

    /// The fields by name, without those that have no value. Of a repeated field, the last value counts.
    private mutating func fields(of node: Document, path: String, at level: Level) -> [String: Document]? {
        guard case .map(let entries) = node.content else {
            return reader.fields(of: node, path: path, known: level.fields)
        }
        var fields: [String: Document] = [:]
        for entry in entries {
            guard DomainReader.fields.contains(entry.key) else {
                reader.reportUnknown(entry, in: node, path: path, known: level.fields)
                continue
            }
            if !level.fields.contains(entry.key),
                let home = Level.allCases.first(where: { $0.fields.contains(entry.key) })
            {
                reader.warn(entry.position, "\(path): '\(entry.key)' has no effect here: it belongs \(home.place)")
                continue
            }
            if entry.key == "rate_limit", entry.value.isNull {
                reader.warn(entry.position, "\(path): 'rate_limit' is empty, so nothing is limited")
            }
            guard let first = fields.updateValue(entry.value, forKey: entry.key) else { continue }
            reader.warn(entry.position, "\(path): '\(entry.key)' is given twice, and its last value counts")
            // That service reads a second mapping into the first.
            if case .map(let earlier) = first.content, case .map(let later) = entry.value.content {
                let names = Set(entry.value.fieldNames)
                fields[entry.key]?.content = .map(
                    earlier.filter { !names.contains($0.key) }.suffix(DomainReader.fields.count) + later)
            }
        }
        return fields.filter { !$0.value.isNull }
    }

    private mutating func requests(_ node: Document, path: String) -> Int64? {
        var node: Document = node
        if case .bare(let word) = node.content, let number = WholeNumber(word), number.hasLeadingZero {
            reader.warn(node.position, "\(path): \(node.summary) begins with 0, and counts as \(number.value)")
            node.content = .bare(String(number.value))
        }
        return reader.integer(node, path: path, name: "requests_per_unit", range: 0...Int64(UInt32.max))
    }

    private mutating func text(_ node: Document?, path: String, name: String) -> String? {
        guard let node else { return nil }
        if let text = reader.text(node) { return text }
        reader.report(node.position, "\(path): field '\(name)': found \(node.summary); expected text")
        return nil
    }

    private mutating func flag(_ node: Document?, path: String, name: String) -> Bool {
        reader.flag(node, path: path, name: name) ?? false
    }
}
