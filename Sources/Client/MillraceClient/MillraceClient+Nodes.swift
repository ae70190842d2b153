import Basics
import Discovery

extension MillraceClient.Configuration {
    /// How the client finds nodes. It needs to reach only one of them, and goes to another one when that one falls
    /// silent.
    public struct Nodes: Sendable, CustomStringConvertible {
        enum Source {
            case addresses([NodeAddress])
            /// Unparsed addresses, which the client's initialiser checks.
            case texts([String])
            case file(String)
            case service(String)
        }

        let source: Source

        /// Some or all nodes.
        public static func list(_ addresses: [MillraceClient.NodeAddress]) -> Nodes {
            Nodes(source: .addresses(addresses))
        }

        /// Some or all nodes as `HOST:PORT` strings, such as the addresses of `--clients`.
        public static func list(_ addresses: [String]) -> Nodes { Nodes(source: .texts(addresses)) }

        /// A name whose addresses are all nodes. It is looked up again before each connection.
        public static func dns(name: String, port: Int) -> Nodes {
            Nodes(source: .addresses([.hostname(name, port: port)]))
        }

        /// A file with one `HOST:PORT` on each line and comments after `#`. It is read again before each connection.
        public static func file(_ path: String) -> Nodes { Nodes(source: .file(path)) }

        /// A service whose SRV records are the nodes, such as `_millrace-clients._tcp.internal`. It is looked up again
        /// before each connection.
        public static func service(_ name: String) -> Nodes { Nodes(source: .service(name)) }

        /// The same for ``NodeFinder``. The configuration was checked when the client was made.
        var discovered: NodeSource {
            switch source {
            case .file(let path): .file(path)
            case .service(let name): .service(name)
            case .addresses, .texts:
                .addresses(((try? names()) ?? []).map { Address(host: $0.host, port: $0.port) })
            }
        }

        /// The configured addresses; nil if they come from a file or from SRV records. Throws if one is invalid.
        func names() throws(MillraceClientError) -> [NodeAddress]? {
            var names: [NodeAddress] = []
            switch source {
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
            case .texts(let texts): for text in texts { names.append(try NodeAddress(text)) }
            }
            for name in names { try name.validate() }
            if names.isEmpty {
                throw MillraceClientError(.invalidConfiguration, "the list of nodes is empty: name at least one")
            }
            return names
        }

        /// The addresses or the file, for messages.
        public var description: String {
            switch source {
            case .addresses(let addresses): addresses.map(\.description).joined(separator: ", ")
            case .texts(let texts): texts.joined(separator: ", ")
            case .file(let path): "the file '\(path)'"
            case .service(let name): "the service '\(name)'"
            }
        }
    }
}
