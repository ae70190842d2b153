import MillraceBasics
import MillraceDiscovery

extension MillraceClient.Configuration {
    /// How the client finds nodes. It needs to reach only one of them, and goes to another one when that one falls
    /// silent.
    ///
    /// Later releases may add cases, so give a `switch` over it a `default`.
    public enum Nodes: Sendable, CustomStringConvertible {
        /// Some or all nodes as `HOST:PORT` strings, such as the addresses of `--clients`.
        case list([String])
        /// Some or all nodes.
        case addresses([MillraceClient.NodeAddress])
        /// A name whose addresses are all nodes. It is looked up again before each connection.
        case dns(name: String, port: Int)
        /// A file with one `HOST:PORT` on each line and comments after `#`. It is read again before each connection.
        case file(String)
        /// A service whose SRV records are the nodes, such as `_millrace-clients._tcp.internal`. It is looked up again
        /// before each connection.
        case service(String)

        /// Some or all nodes; the same as ``addresses(_:)``.
        @_disfavoredOverload
        public static func list(_ addresses: [MillraceClient.NodeAddress]) -> Nodes { .addresses(addresses) }

        /// The same for ``NodeFinder``. The configuration was checked when the client was made.
        var discovered: NodeSource {
            switch self {
            case .file(let path): .file(path)
            case .service(let name): .service(name)
            case .list, .addresses, .dns:
                .addresses(((try? names()) ?? []).map { Address(host: $0.host, port: $0.port) })
            }
        }

        /// The configured addresses; nil if they come from a file or from SRV records. Throws if one is invalid.
        func names() throws(MillraceClientError) -> [NodeAddress]? {
            var names: [NodeAddress] = []
            switch self {
            case .file(let path):
                if path.isEmpty {
                    throw MillraceClientError(.invalidConfiguration, "the path of the file with the nodes is empty")
                }
                return nil
            case .service(let name):
                if name.isEmpty {
                    throw MillraceClientError(.invalidConfiguration, "the name of the service is empty")
                }
                return nil
            case .addresses(let addresses): names = addresses
            case .dns(let name, let port): names = [.hostname(name, port: port)]
            case .list(let texts): for text in texts { names.append(try NodeAddress(text)) }
            }
            for name in names { try name.validate() }
            if names.isEmpty {
                throw MillraceClientError(.invalidConfiguration, "the list of nodes is empty: name at least one")
            }
            return names
        }

        /// The addresses or the file, for messages.
        public var description: String {
            switch self {
            case .addresses(let addresses): addresses.map(\.description).joined(separator: ", ")
            case .list(let texts): texts.joined(separator: ", ")
            case .dns(let name, let port): NodeAddress.hostname(name, port: port).description
            case .file(let path): "the file '\(path)'"
            case .service(let name): "the service '\(name)'"
            }
        }
    }
}
