import HTTPTypes

/// A path of the HTTP server. The OpenAPI description has the same paths and methods, which a test checks.
enum Route: String, CaseIterable {
    case acquire = "/v1/acquire"
    case check = "/v1/check/{rule}"
    case authRequest = "/v1/auth-request/{rule}"
    case checkOnce = "/v1/check-once/{rule}"
    case authRequestOnce = "/v1/auth-request-once/{rule}"
    case reserve = "/v1/reserve"
    case commit = "/v1/reserve/{id}/commit"
    case cancel = "/v1/reserve/{id}/cancel"
    case progress = "/v1/reserve/{id}/progress"
    case renew = "/v1/reserve/{id}/renew"
    case charge = "/v1/charge"
    case undo = "/v1/undo"
    case batch = "/v1/batch"
    case slots = "/v1/slots"
    case slot = "/v1/slots/{id}"
    case rules = "/v1/rules"
    case rule = "/v1/rules/{name}"
    case ruleKeys = "/v1/rules/{rule}/keys"
    case usage = "/v1/rules/{rule}/usage"
    case plans = "/v1/rules/{rule}/plans"
    case key = "/v1/rules/{rule}/keys/{key}"
    case keyReset = "/v1/rules/{rule}/keys/{key}/reset"
    case keyGrant = "/v1/rules/{rule}/keys/{key}/grant"
    case keyUsage = "/v1/rules/{rule}/keys/{key}/usage"
    case queriedKey = "/v1/key"
    case queriedKeyReset = "/v1/key/reset"
    case queriedKeyGrant = "/v1/key/grant"
    case queriedKeyUsage = "/v1/key/usage"
    case keySearch = "/v1/key/find"
    case changes = "/v1/changes"
    case refund = "/v1/refund"
    case notices = "/v1/notices"
    case journal = "/v1/journal"
    case acknowledge = "/v1/journal/acknowledge"
    case readers = "/v1/journal/readers"
    case reader = "/v1/journal/readers/{name}"
    case journalSettings = "/v1/journal/settings"
    case replay = "/v1/journal/replay"
    case keyHistory = "/v1/keys/history"
    case domains = "/v1/domains"
    case domain = "/v1/domains/{name}"
    case history = "/v1/history"
    case rollback = "/v1/rollback"
    case dryRun = "/v1/dry-run"
    case members = "/v1/members"
    case member = "/v1/members/{id}"
    case leader = "/v1/leader"
    case clock = "/v1/clock"
    case clockSync = "/v1/clock/sync"
    case clockSkip = "/v1/clock/skip"
    case backup = "/v1/backup"
    case closeRestore = "/v1/restore/close"
    case purge = "/v1/log/purge"
    case cluster = "/v1/cluster"
    case keys = "/v1/keys"
    case events = "/v1/events"
    case record = "/v1/record"
    case descriptors = "/json"
    case envoyHealth = "/healthcheck"
    case rateLimits = "/v1/GetRateLimits"
    case healthCheck = "/v1/HealthCheck"
    case liveCheck = "/v1/LiveCheck"
    case healthz = "/healthz"
    case readyz = "/readyz"
    case metrics = "/metrics"
    case description = "/openapi.json"
    case page = "/"

    /// The methods that the path takes. HEAD is possible wherever GET is.
    var methods: [HTTPRequest.Method] {
        switch self {
        case .batch, .changes: [.post]
        case .acquire, .reserve, .commit, .cancel, .charge, .descriptors, .rateLimits, .slots, .keyReset, .keyGrant,
            .refund, .clockSync, .clockSkip, .progress, .renew, .undo, .acknowledge, .replay, .queriedKeyReset,
            .queriedKeyGrant:
            [.post]
        // Proxies may use any other method, too: see ``CheckRequest``.
        case .check, .authRequest, .checkOnce, .authRequestOnce: [.get]
        case .rules: [.get, .put, .post]
        case .rule, .key, .queriedKey: [.get, .put, .delete]
        case .member, .slot, .reader: [.put, .delete]
        case .purge, .closeRestore: [.post]
        case .domain: [.delete]
        case .dryRun: [.post]
        case .ruleKeys: [.get, .put]
        case .rollback, .leader, .journalSettings: [.put]
        case .domains, .history, .members, .backup, .cluster, .keys, .keyHistory, .events, .record, .envoyHealth,
            .healthCheck, .liveCheck, .healthz, .readyz, .metrics, .description, .page, .clock, .usage, .plans,
            .keyUsage, .queriedKeyUsage, .keySearch, .notices, .journal, .readers:
            [.get]
        }
    }

    /// Whether it can be used without a token. Load balancers and supervisors only ask whether the node works. The page
    /// contains no data: it asks for a token, and then for data.
    var isPublic: Bool {
        switch self {
        case .healthz, .readyz, .envoyHealth, .healthCheck, .liveCheck, .description, .page: true
        default: false
        }
    }

    /// Whether it takes tokens or slots, or gives them back.
    var isDecision: Bool {
        switch self {
        case .acquire, .reserve, .commit, .cancel, .progress, .renew, .charge, .undo, .batch, .descriptors, .rateLimits,
            .slots, .slot, .check, .authRequest, .checkOnce, .authRequestOnce:
            true
        default: false
        }
    }

    /// For a route whose query names a rule and a key, the route that does the same with both in its path. Proxies
    /// rewrite paths, so the key `eve/../bob` may arrive there as `bob`. They leave a query alone.
    var withKeyInPath: Route? {
        switch self {
        case .queriedKey: .key
        case .queriedKeyReset: .keyReset
        case .queriedKeyGrant: .keyGrant
        case .queriedKeyUsage: .keyUsage
        default: nil
        }
    }

    private static let patterns = allCases.map {
        (
            route: $0,
            parts: $0.rawValue.split(separator: "/", omittingEmptySubsequences: false).dropFirst().map(String.init)
        )
    }

    /// The route of a path, with its first variable part; nil if there is nothing at this path.
    static func find(_ segments: [String]) -> (route: Route, parameter: String)? {
        for (route, parts) in patterns where parts.count == segments.count {
            var parameter: String?
            let isEqual = zip(parts, segments).allSatisfy { part, segment in
                guard part.hasPrefix("{") else { return part == segment }
                parameter = parameter ?? segment
                return true
            }
            if isEqual { return (route, parameter ?? "") }
        }
        return nil
    }
}
