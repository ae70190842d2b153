/// Tells from its fields what a document is.
extension Document {
    /// Whether it is a file of envoyproxy/ratelimit.
    var isDomain: Bool { self["domain"] != nil || self["descriptors"] != nil }

    /// Whether it is an object of Kubernetes.
    var isManifest: Bool { self["kind"] != nil && (self["apiVersion"] != nil || self["data"] != nil) }

    /// Whether it is meant to have limits, even with a typo. Other programs have the fields `domain` and `rules` in
    /// their files, too.
    var looksLikeLimits: Bool {
        if self["descriptors"] != nil { return true }
        if hasField(near: ["domain"]), hasField(near: ["descriptors", "rate_limit"]) { return true }
        return entries.contains { entry in
            // 'roles' is a word of its own, and no typo.
            entry.key != "roles" && Document.isName(entry.key, near: ["rules"])
                && (entry.value.items + [entry.value]).contains(where: \.looksLikeRule)
        }
    }

    private var looksLikeRule: Bool {
        hasField(near: ["rate", "burst", "concurrency", "quota"])
            || self["name"]?.scalar != nil && fieldNames.allSatisfy(RuleReader.ruleFields.contains)
    }

    private func hasField(near names: [String]) -> Bool { fieldNames.contains { Document.isName($0, near: names) } }

    /// Without a space after its colon, a field's value is part of its name.
    private static func isName(_ name: String, near names: [String]) -> Bool {
        !NearestName.near(String(name.prefix { $0 != ":" }), among: names, limit: 1).isEmpty
    }

    /// The entries of `data` if this is a ConfigMap, or those of all ConfigMaps if it is a list of objects.
    var configMapEntries: [Entry] {
        switch self["kind"]?.scalar {
        case "List", "ConfigMapList": return self["items"]?.items.flatMap(\.configMapEntries) ?? []
        // The API server omits the kind in the items of a ConfigMapList.
        case "ConfigMap", nil: if case .map(let entries) = self["data"]?.content { return entries } else { return [] }
        default: return []
        }
    }

    /// Where the text of a literal block (`|`) begins in the lines of its file; nil for any other value.
    func blockOrigin(in lines: [ArraySlice<UInt8>]) -> Position? {
        let space = UInt8(ascii: " ")
        guard lines.indices.contains(position.line), let text = scalar,
            lines[position.line - 1].dropFirst(position.column - 1).first == UInt8(ascii: "|"),
            let outer = lines[position.line...].first(where: { $0.contains { $0 > space } }),
            let inner = text.utf8.split(separator: UInt8(ascii: "\n")).first(where: { $0.contains { $0 > space } })
        else { return nil }
        let indent: Int = outer.prefix { $0 == space }.count - inner.prefix { $0 == space }.count
        return Position(line: position.line + 1, column: max(0, indent) + 1)
    }
}
