package import MillraceGRPCMessages

/// Why a call fails, as gRPC reports it to the client.
package struct CallFailure: Error, Equatable {
    /// The codes of gRPC that Millrace uses. It never sends UNKNOWN, since Envoy would let the request pass.
    package enum Code: Int {
        case invalidArgument = 3
        case deadlineExceeded = 4
        case notFound = 5
        case permissionDenied = 7
        case resourceExhausted = 8
        case outOfRange = 11
        case unimplemented = 12
        case unavailable = 14
        case unauthenticated = 16
    }

    package var code: Code
    /// What is wrong, and what to do.
    package var message: String
    /// Whether the visitor of a proxy can cause it. Envoy lets a request pass if its call fails, so such a failure
    /// is answered with ``refusal`` instead.
    package var isCausedByVisitor = false

    /// The answer OVER_LIMIT, without the statuses of descriptors.
    package static var refusal: RateLimitResponse {
        var response = RateLimitResponse()
        response.overallCode = .overLimit
        return response
    }

    package init(_ code: Code, _ message: String, isCausedByVisitor: Bool = false) {
        self.isCausedByVisitor = isCausedByVisitor
        self.code = code
        self.message = message
    }

    /// The message as a header value: percent-encoded, except for printable ASCII.
    package var encodedMessage: String {
        var text = ""
        for byte in message.utf8 {
            if (0x20...0x7E).contains(byte), byte != UInt8(ascii: "%") {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
            }
        }
        return text
    }
}
