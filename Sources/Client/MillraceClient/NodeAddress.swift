import MillraceBasics
import NIOCore

typealias NodeAddress = MillraceClient.NodeAddress

extension MillraceClient {
    /// Where a node listens for clients: its `--clients` address.
    ///
    /// ```swift
    /// let addresses: [MillraceClient.NodeAddress] = [
    ///     .hostname("millrace-1.internal", port: 7201), .hostname("10.0.0.2", port: 7201),
    /// ]
    /// ```
    public struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
        private var address: Address

        /// A name, or a numeric address without brackets.
        public var host: String {
            get { address.host }
            set { address.host = newValue }
        }

        /// The TCP port.
        public var port: Int {
            get { address.port }
            set { address.port = newValue }
        }

        /// A name or a numeric address, and a port.
        public static func hostname(_ host: String, port: Int) -> NodeAddress { NodeAddress(host: host, port: port) }

        /// Reads `HOST:PORT` or `[IPV6]:PORT`.
        public init(_ text: String) throws(MillraceClientError) {
            do { address = try Address(parsing: text) } catch {
                throw MillraceClientError(.invalidConfiguration, error.description)
            }
            try validate()
        }

        init(host: String, port: Int) {
            address = Address(host: host, port: port)
        }

        /// Throws if the host or the port is invalid.
        func validate() throws(MillraceClientError) {
            guard !host.isEmpty, (1...65_535).contains(port) else {
                throw MillraceClientError(
                    .invalidConfiguration,
                    "'\(self)' is not a valid address: it needs a host, and a port from 1 to 65535")
            }
        }

        /// The socket address; nil if the host is a name that has to be looked up first.
        var socketAddress: SocketAddress? { try? SocketAddress(ipAddress: host, port: port) }

        /// `HOST:PORT` or `[IPV6]:PORT`.
        public var description: String { address.description }
    }
}
