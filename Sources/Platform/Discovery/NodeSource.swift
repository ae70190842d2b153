package import MillraceBasics

/// Where to discover nodes.
package enum NodeSource: Equatable, Sendable, CustomStringConvertible {
    /// Some or all nodes. Every address of a name counts as a node.
    case addresses([Address])
    /// A name whose SRV records are the nodes, such as `_millrace._tcp.example.org`.
    case service(String)
    /// A file with one `HOST:PORT` on each line, and comments after `#`.
    case file(String)

    /// Reads a setting: `HOST:PORT,HOST:PORT`, `srv:NAME` or `file:PATH`.
    package init(parsing text: String) throws(DiscoveryError) {
        if let name = text.value(after: "srv:") {
            guard !name.isEmpty else {
                throw DiscoveryError("'srv:' must be followed by a name, as in srv:_millrace._tcp.example.org")
            }
            self = .service(name)
        } else if let path = text.value(after: "file:") {
            guard !path.isEmpty else {
                throw DiscoveryError("'file:' must be followed by a path, as in file:/etc/millrace/nodes")
            }
            self = .file(path)
        } else {
            var addresses: [Address] = []
            for part in text.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
                addresses.append(try Address(ofNode: String(part)))
            }
            guard !addresses.isEmpty else { throw DiscoveryError("name at least one node, as HOST:PORT") }
            self = .addresses(addresses)
        }
    }

    /// The format that ``init(parsing:)`` accepts.
    package var description: String {
        switch self {
        case .addresses(let addresses): addresses.map(\.description).joined(separator: ",")
        case .service(let name): "srv:\(name)"
        case .file(let path): "file:\(path)"
        }
    }
}

extension Address {
    /// Parses a node's `HOST:PORT`.
    init(ofNode text: String) throws(DiscoveryError) {
        do { self = try Address(parsing: text) } catch { throw DiscoveryError(error.description) }
        guard port > 0 else {
            throw DiscoveryError("'\(text)' is not a valid address: it needs a port from 1 to 65535")
        }
    }
}

extension String {
    fileprivate func value(after prefix: String) -> String? {
        hasPrefix(prefix) ? String(dropFirst(prefix.count)) : nil
    }
}
