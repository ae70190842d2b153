/// The paths of a node's certificate files.
public struct TLSFiles: Equatable, Sendable {
    /// The node's certificate, then any intermediate certificates; PEM.
    public var certificate: String
    /// The private key of the first certificate; PEM.
    public var key: String
    /// The authorities that certify nodes; PEM. Nil if nodes do not use certificates among themselves.
    public var authority: String?

    public init(certificate: String, key: String, authority: String? = nil) {
        self.certificate = certificate
        self.key = key
        self.authority = authority
    }
}
