/// Why a client's input cannot be parsed. Answer with the error and close the connection, as Redis does.
public enum ProtocolError: Error, Equatable, Sendable, CustomStringConvertible {
    /// An array's length is not a number.
    case invalidArrayLength
    /// An array has more elements than the limit.
    case arrayTooLong(maximum: Int)
    /// A bulk string's length is negative or not a number.
    case invalidBulkLength
    /// A bulk string is longer than the limit.
    case bulkTooLong(maximum: Int)
    /// An array contains something other than a bulk string.
    case unexpectedByte(UInt8)
    /// A bulk string is not followed by CR LF.
    case bulkNotTerminated
    /// An inline command is longer than the limit.
    case inlineTooLong
    /// A quote in an inline command is not closed, or is not followed by a space.
    case unbalancedQuotes
    /// An inline command has more arguments than the limit.
    case tooManyArguments
    /// A command is longer than the limit.
    case commandTooLong(maximum: Int)
    /// A client that has not logged in sent more or longer arguments than ``ParserLimits/beforeAuthentication`` allows.
    case notBeforeAuthentication

    /// The text of the error. It is the same as in Redis where Redis has this error.
    public var description: String {
        switch self {
        case .invalidArrayLength: "invalid multibulk length"
        case .arrayTooLong(let maximum): "invalid multibulk length: the maximum is \(maximum) arguments"
        case .invalidBulkLength: "invalid bulk length"
        case .bulkTooLong(let maximum): "invalid bulk length: the maximum is \(maximum) bytes"
        case .unexpectedByte(let byte): "expected '$', got '\(ProtocolError.printable(byte))'"
        case .bulkNotTerminated: "expected CRLF at the end of a bulk string"
        case .inlineTooLong: "too big inline request"
        case .unbalancedQuotes: "unbalanced quotes in request"
        case .tooManyArguments: "too many arguments in inline request"
        case .commandTooLong(let maximum): "too big command: the maximum is \(maximum) bytes"
        case .notBeforeAuthentication: "too big command before authentication"
        }
    }

    private static func printable(_ byte: UInt8) -> String {
        (0x20...0x7e).contains(byte) ? String(UnicodeScalar(byte)) : "\\x" + String(byte, radix: 16)
    }
}
