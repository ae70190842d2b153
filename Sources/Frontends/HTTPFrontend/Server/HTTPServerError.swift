/// Why the HTTP server cannot run. The message says what to do.
public struct HTTPServerError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The kind of an error. Later versions may add more.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Kind: String { case addressInUse, cannotListen, stopped }

        private let kind: Kind

        /// Another process listens on this address.
        public static let addressInUse = Code(kind: .addressInUse)
        /// The server cannot listen for another reason, such as an unknown host name or missing permission.
        public static let cannotListen = Code(kind: .cannotListen)
        /// The server has stopped.
        public static let stopped = Code(kind: .stopped)

        public var description: String { kind.rawValue }
    }

    public var code: Code
    public var message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { message }
}
