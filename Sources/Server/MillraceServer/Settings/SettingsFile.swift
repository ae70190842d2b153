import RuleFiles
import Yams

/// The file of `--config`: YAML or JSON, with the settings' names as keys.
enum SettingsFile {
    static let maximumBytes: Int = 1 << 20

    /// The settings that keep callers out. A template that leaves one of them empty must not open the node.
    private static let guards: [String] = Settings.secrets + ["tokens", "secret-file", "tls-cert", "tls-key", "tls-ca"]
    /// The settings that may be written as a list, and what separates their items otherwise.
    private static let separators: [String: String] = [
        "cluster": ",", "join": ",", "http-names": ",", "trusted-proxies": ",", "rules": Settings.pathSeparator,
    ]

    static func entries(of file: TextFile) throws(StartFailure) -> [String: Settings.Entry] {
        var entries: [String: Settings.Entry] = [:]
        var seen: Set<String> = []
        for (key, value) in try mapping(of: file) {
            let name: String = key.string ?? ""
            let place: String = "\(file.name):\(key.mark?.line ?? 1)"
            func failure(_ reason: String) -> StartFailure {
                StartFailure(.configuration, "\(place): '\(name)' \(reason)")
            }
            guard Settings.names.contains(name) else {
                throw failure("is not a setting: \(Settings.suggestion(for: name))")
            }
            guard seen.insert(name).inserted else { throw failure("is set twice: keep one") }
            if value.null != nil {
                if guards.contains(name) {
                    throw failure("has no value: give it one, or remove the line to do without")
                }
            } else if let text: String = value.scalar?.string {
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

    private static func mapping(of file: TextFile) throws(StartFailure) -> Yams.Node.Mapping {
        guard file.text.utf8.count <= maximumBytes else {
            throw StartFailure(.configuration, "\(file.name): a configuration file has at most 1 MiB")
        }
        var documents: [Yams.Node] = []
        do {
            let parser: Yams.Parser = try Yams.Parser(yaml: file.text)
            // Generators write documents without content.
            while let root: Yams.Node = try parser.nextRoot() { if root.null == nil { documents.append(root) } }
        } catch {
            throw StartFailure(.configuration, "\(file.name) is not YAML: \(error)")
        }
        guard let root: Yams.Node = documents.last else { return [:] }
        guard documents.count == 1, let mapping: Yams.Node.Mapping = root.mapping else {
            throw StartFailure(
                .configuration,
                "\(file.name):\(root.mark?.line ?? 1): write one document, with one 'name: value' a line")
        }
        return mapping
    }

    /// The items of a list; nil if it is no list, or if an item is not a plain value.
    private static func texts(of list: Yams.Node) -> [String]? {
        guard let items: Yams.Node.Sequence = list.sequence else { return nil }
        let texts: [String] = items.compactMap { $0.null == nil ? $0.scalar?.string : nil }
        return texts.count == items.count ? texts : nil
    }
}
