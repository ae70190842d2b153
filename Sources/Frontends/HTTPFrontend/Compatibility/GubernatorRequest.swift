/// One request in the body of gubernator's `GetRateLimits`, which brings its own limit.
struct GubernatorRequest: Equatable {
    /// The options of a request, as a bit mask. Gubernator's other bits mean nothing to Millrace: they say how
    /// gubernator's nodes share their counts.
    struct Behavior: OptionSet {
        var rawValue: Int64

        /// The duration is the number of a calendar unit.
        static let durationIsGregorian = Behavior(rawValue: 4)
        static let resetRemaining = Behavior(rawValue: 8)
        /// A request over the limit takes what is left.
        static let drainOverLimit = Behavior(rawValue: 32)

        /// The behaviors by their names in protobuf's JSON.
        static let names: [String: Behavior] = [
            "BATCHING": [], "NO_BATCHING": Behavior(rawValue: 1), "GLOBAL": Behavior(rawValue: 2),
            "DURATION_IS_GREGORIAN": .durationIsGregorian, "RESET_REMAINING": .resetRemaining,
            "MULTI_REGION": Behavior(rawValue: 16), "DRAIN_OVER_LIMIT": .drainOverLimit,
        ]
    }

    var name: [UInt8] = []
    var uniqueKey: [UInt8] = []
    /// The number of tokens; 0 only peeks.
    var hits: Int64 = 0
    var limit: Int64 = 0
    /// In milliseconds.
    var duration: Int64 = 0
    /// 0 means the limit.
    var burst: Int64 = 0
    var behavior: Behavior = []
}

/// Parses the body of `POST /v1/GetRateLimits`: protobuf's JSON, in which whole numbers may have quotes. Unknown fields
/// are ignored, as gubernator does.
struct GubernatorScanner {
    static func scan(_ body: Span<UInt8>) throws(ScanError) -> [GubernatorRequest] {
        var json = JSONScanner()
        var requests: [GubernatorRequest] = []
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            guard try json.name(body) == "requests" else { return try json.skipValue(body) }
            if json.take(word: "null", body) { return }
            let start = json.offset
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                guard requests.count < GubernatorRoutes.maximumRequests else {
                    throw ScanError(
                        offset: start,
                        message:
                            "Requests.RateLimits list too large; max size is '\(GubernatorRoutes.maximumRequests)'")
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
            case "behavior": request.behavior = try behavior(&json, body)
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

    private static func behavior(
        _ json: inout JSONScanner, _ body: Span<UInt8>
    ) throws(ScanError) -> GubernatorRequest.Behavior {
        let start = json.offset
        guard start < body.count, body[start] == UInt8(ascii: "\"") else {
            return .init(rawValue: try json.integer(body, field: "behavior"))
        }
        let name = try json.string(body, field: "behavior").string(in: body)
        guard let behavior = GubernatorRequest.Behavior.names[name] else {
            throw ScanError(offset: start, message: "field 'behavior': unknown value '\(String(name.prefix(40)))'")
        }
        return behavior
    }
}
