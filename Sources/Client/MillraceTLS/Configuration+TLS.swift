public import MillraceClient
import NIOCore
import NIOSSL

extension MillraceClient.Configuration {
    /// Makes the client speak TLS, which nodes with `--tls-cert` require.
    ///
    /// ```swift
    /// try configuration.useTLS(ca: "authority.pem")
    /// ```
    ///
    /// A node's certificate must have the name under which the client has found the node, or the node's IP address.
    ///
    /// - Parameters:
    ///   - ca: the path of a PEM file with the authorities to trust; nil for those of the system. The client reads the
    ///     file again for each connection, and keeps the last authorities if it cannot.
    ///   - serverName: the name that the nodes' certificates have, if ``nodes`` does not name them so.
    /// - Throws: ``MillraceClientError/Code/invalidConfiguration`` if the file has no certificate.
    public mutating func useTLS(ca: String? = nil, serverName: String? = nil) throws(MillraceClientError) {
        let authorities = try Authorities(file: ca)
        if let serverName, !isHostName(serverName) {
            throw MillraceClientError(.invalidConfiguration, "the server name '\(serverName)' is not a host name")
        }
        secureConnection = { channel, host in
            // TLS names no server by its IP address. The certificate is then compared with the socket's address.
            let name: String? = serverName ?? (isHostName(host) ? host : nil)
            try channel.pipeline.syncOperations.addHandlers(
                NIOSSLClientHandler(context: authorities.context(), serverHostname: name),
                HandshakeFailureHandler(host: name ?? host, authorities: ca))
        }
    }
}

private func isHostName(_ text: String) -> Bool {
    (1...255).contains(text.utf8.count) && !text.utf8.contains(0)
        && (try? SocketAddress(ipAddress: text, port: 0)) == nil
}
