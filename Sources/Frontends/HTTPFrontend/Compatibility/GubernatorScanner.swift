import MillraceGubernator
import MillraceRuleFiles

/// Parses the body of `POST /v1/GetRateLimits`: protobuf's JSON, in which whole numbers may have quotes. Unknown fields
/// are ignored, as gubernator does.
struct GubernatorScanner {
    private static let algorithms: [String: Int64] = ["TOKEN_BUCKET": 0, "LEAKY_BUCKET": 1]
    private static let behaviors: [String: Int64] = [
        "BATCHING": 0, "NO_BATCHING": 1, "GLOBAL": 2, "DURATION_IS_GREGORIAN": 4, "RESET_REMAINING": 8,
        "MULTI_REGION": 16, "DRAIN_OVER_LIMIT": 32,
    ]

    static func scan(_ body: Span<UInt8>) throws(ScanError) -> [GubernatorRequest] {
        var json = JSONScanner()
        var requests: [GubernatorRequest] = []
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            guard try json.name(body) == "requests" else { return try json.skipValue(body) }
            if json.take(word: "null", body) { return }
            let start = json.offset
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                guard requests.count < GubernatorRoutes.maximumRequests else {
                    throw ScanError(offset: start, message: GubernatorService.tooManyRequests)
                }
                requests.append(try request(&json, body))
            }
        }
        json.skipSpace(body)
        guard json.offset == body.count else { throw json.error("unexpected data after the object", body) }
        return requests
    }

    private static func request(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> GubernatorRequest {
        var request = GubernatorRequest()
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let name = try json.name(body)
            if json.take(word: "null", body) { return }
            switch name {
            case "name": request.name = try json.string(body, field: "name").bytes(in: body)
            case "uniqueKey", "unique_key":
                request.uniqueKey = try json.string(body, field: "uniqueKey").bytes(in: body)
            case "hits": request.hits = try integer(&json, body, field: "hits")
            case "limit": request.limit = try integer(&json, body, field: "limit")
            case "duration": request.duration = try integer(&json, body, field: "duration")
            case "burst": request.burst = try integer(&json, body, field: "burst")
            case "algorithm": request.algorithm.rawValue = try choice(&json, body, field: "algorithm", of: algorithms)
            case "behavior": request.behavior.rawValue = try choice(&json, body, field: "behavior", of: behaviors)
            default: try json.skipValue(body)
            }
        }
        return request
    }

    /// An integer with or without quotes, which may be negative.
    private static func integer(
        _ json: inout JSONScanner, _ body: Span<UInt8>, field: StaticString
    ) throws(ScanError) -> Int64 {
        let isQuoted = json.take(UInt8(ascii: "\""), body)
        let isNegative = json.take(UInt8(ascii: "-"), body)
        let value = try json.integer(body, field: field)
        if isQuoted, !json.take(UInt8(ascii: "\""), body) { throw json.error("expected '\"'", body) }
        return isNegative ? -value : value
    }

    /// A value of an enumeration, by its number or its name.
    private static func choice(
        _ json: inout JSONScanner, _ body: Span<UInt8>, field: StaticString, of names: [String: Int64]
    ) throws(ScanError) -> Int64 {
        let start = json.offset
        guard start < body.count, body[start] == UInt8(ascii: "\"") else { return try json.integer(body, field: field) }
        let name = try json.string(body, field: field).string(in: body)
        guard let number = names[name] ?? Int64(name) else {
            throw ScanError(offset: start, message: "field '\(field)': unknown value '\(String(name.prefix(40)))'")
        }
        return number
    }
}
