/// Why the server is not running. The description says what to do.
public struct RESPServerError: Error, CustomStringConvertible {
    /// The kind of an error.
    public struct Code: Hashable, Sendable {
        private enum Value { case addressInUse, addressNotAvailable, notPermitted, stopped, other }

        private let value: Value

        /// Another process listens on this address.
        public static let addressInUse = Code(value: .addressInUse)
        /// The address does not belong to this machine.
        public static let addressNotAvailable = Code(value: .addressNotAvailable)
        /// The system does not allow the process to listen on this port.
        public static let notPermitted = Code(value: .notPermitted)
        /// The server has stopped.
        public static let stopped = Code(value: .stopped)
        public static let other = Code(value: .other)
    }

    public var code: Code
    public var description: String
    public var cause: (any Error)?

    public init(code: Code, description: String, cause: (any Error)? = nil) {
        self.code = code
        self.description = description
        self.cause = cause
    }
}
