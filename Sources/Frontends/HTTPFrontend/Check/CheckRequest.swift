import HTTPTypes
import NIOHTTP1

/// A reverse proxy's question about a visitor: a request for `/v1/check/{rule}` or `/v1/auth-request/{rule}`.
///
/// Its method, the rest of its path, its query and most of its header fields are the visitor's. So they are not
/// decoded, and cannot be invalid. A visitor could also send `Millrace-Call`, and buy endless requests with one id. So
/// that field counts only under the paths that end in `-once`, by which the proxy says that it sets the field.
struct CheckRequest {
    /// The name of a rule, or those of a ``Chain`` with commas between them.
    let rules: String
    /// The status that refuses the visitor.
    let refusal: HTTPResponse.Status
    let fields: HTTPHeaders
    private let hasID: Bool

    /// The header field with the proxy's token. `Authorization` is the visitor's.
    static let tokenField = "Millrace-Token"

    /// nginx takes any refusal other than 401 and 403 for an error.
    private static let paths: [(prefix: String, refusal: HTTPResponse.Status, hasID: Bool)] = [
        ("/v1/check/", .tooManyRequests, false), ("/v1/auth-request/", .forbidden, false),
        ("/v1/check-once/", .tooManyRequests, true), ("/v1/auth-request-once/", .forbidden, true),
    ]

    /// The names in ``rules``. Of too long a chain, the last one has the whole rest.
    var names: [String] {
        var text: String = rules
        return text.withUTF8 { bytes in
            bytes.split(separator: UInt8(ascii: ","), maxSplits: Chain.maximumLength, omittingEmptySubsequences: false)
                .map { String(decoding: UnsafeBufferPointer(rebasing: $0), as: UTF8.self) }
        }
    }

    /// The proxy's id of the visitor's request; nil unless it has given just one.
    var id: String? {
        let values: [String] = hasID ? fields[HTTPField.Name.call.rawName] : []
        return values.count == 1 ? values[0] : nil
    }

    /// Nil if the request is for another path.
    init?(_ head: HTTPRequestHead) { self.init(target: head.uri, fields: head.headers) }

    /// The same for a request that has come through Hummingbird.
    init?(_ head: HTTPRequest) {
        let host = head.authority.map { [("Host", $0)] } ?? []
        self.init(
            target: head.path ?? "", fields: HTTPHeaders(host + head.headerFields.map { ($0.name.rawName, $0.value) }))
    }

    private init?(target: String, fields: @autoclosure () -> HTTPHeaders) {
        guard let path = CheckRequest.paths.first(where: { target.utf8.starts(with: $0.prefix.utf8) }) else {
            return nil
        }
        let name = target.utf8.dropFirst(path.prefix.utf8.count).prefix {
            $0 != UInt8(ascii: "/") && $0 != UInt8(ascii: "?")
        }
        rules = String(decoding: name, as: UTF8.self)
        (refusal, hasID) = (path.refusal, path.hasID)
        self.fields = fields()
    }
}
