/// An error that trying again cannot fix. The text says what the operator can do.
public struct PeerTransportError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The kind of error. New versions may add more.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Kind: String {
            case addressInUse, cannotListen, otherCluster, otherVersion, duplicateNode
        }

        private let kind: Kind

        /// Another process uses the address.
        public static let addressInUse = Code(kind: .addressInUse)
        /// Listening failed for another reason: no permission, not an address of this machine, an unknown host name.
        public static let cannotListen = Code(kind: .cannotListen)
        /// Most peers belong to another cluster.
        public static let otherCluster = Code(kind: .otherCluster)
        /// Most peers speak another version of the protocol.
        public static let otherVersion = Code(kind: .otherVersion)
        /// A newer process runs with the same node id.
        public static let duplicateNode = Code(kind: .duplicateNode)

        public var description: String { kind.rawValue }
    }

    public var code: Code
    /// One or two sentences for the operator.
    public var message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { message }
}
