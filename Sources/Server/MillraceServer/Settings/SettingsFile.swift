import MillraceRuleFiles

/// The file of `--config`: YAML or JSON, with the settings' names as keys.
enum SettingsFile {
    static let maximumBytes: Int = 1 << 20

    /// The settings that keep callers out. A template that leaves one of them empty must not open the node.
    private static let guards: [String] = Settings.secrets + ["tokens", "secret-file", "tls-cert", "tls-key", "tls-ca"]
    /// The settings that may be written as a list, and what separates their items otherwise.
    private static let separators: [String: String] = [
        "cluster": ",", "join": ",", "http-names": ",", "trusted-proxies": ",", "rules": Settings.pathSeparator,
        "redis-script": ",",
    ]

    static func entries(of file: TextFile) throws(StartFailure) -> [String: Settings.Entry] {
        var entries: [String: Settings.Entry] = [:]
        var seen: Set<String> = []
        for field in try fields(of: file) {
            let (name, value): (String, Document) = (field.key, field.value)
            let place: String = "\(file.name):\(field.position.line)"
            func failure(_ reason: String) -> StartFailure {
                StartFailure(.configuration, "\(place): '\(Document.excerpt(name))' \(reason)")
            }
            guard Settings.names.contains(name) else {
                throw failure("is not a setting: \(Settings.suggestion(for: name))")
            }
            guard seen.insert(name).inserted else { throw failure("is set twice: keep one") }
            if value.isNull {
                if guards.contains(name) {
                    throw failure("has no value: give it one, or remove the line to do without")
                }
            } else if let text: String = value.scalar {
                entries[name] = (text, place)
            } else if let separator: String = separators[name], let items: [String] = texts(of: value) {
                entries[name] = (items.joined(separator: separator), place)
            } else {
                throw failure(
                    separators[name] == nil ? "takes one value" : "takes one value, or a list of plain values")
            }
        }
        return entries
    }

    private static func fields(of file: TextFile) throws(StartFailure) -> [Document.Entry] {
        guard file.text.utf8.count <= maximumBytes else {
            throw StartFailure(.configuration, "\(file.name): a configuration file has at most 1 MiB")
        }
        let documents: [Document]
        do {
            var aliasBytes: Int = 0
            documents = try YAMLDocument.readAll(file.text, aliasBytes: &aliasBytes)
        } catch {
            throw StartFailure(.configuration, "\(file.name):\(error.position.line): \(error.message)")
        }
        guard let root: Document = documents.last else { return [] }
        guard documents.count == 1, case .map(let fields) = root.content else {
            throw StartFailure(
                .configuration, "\(file.name):\(root.position.line): write one document, with one 'name: value' a line")
        }
        return fields
    }

    /// The items of a list; nil if it is no list, or if an item is not a plain value.
    private static func texts(of list: Document) -> [String]? {
        guard case .list(let items) = list.content else { return nil }
        let texts: [String] = items.compactMap(\.scalar)
        return texts.count == items.count ? texts : nil
    }
}
