import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations
import MillraceRuleFiles
import NIOCore

/// Shows and changes the state of single keys: their usage, plan, block and terms.
struct KeyRoutes: Sendable {
    let control: any NodeControl
    /// For bodies with many keys.
    private let parsing = WorkQueue()
    /// For lists.
    let rendering = WorkQueue()

    /// Answers a request about the key in the path.
    func respond(
        _ route: Route, _ method: HTTPRequest.Method, rule: String, _ target: RequestTarget, id: Invocation?,
        by caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        if method == .get {
            try caller.needToSeeKeys(ofRule: rule)
        } else {
            try caller.need(route == .keyReset ? .reset(prefix: rule) : .keys(prefix: rule))
        }
        try Self.check(key: target.key)
        var request = KeyRequest(rule: rule, items: [])
        request.make(by: id)
        for (name, value) in target.query {
            guard name == "plan" else { throw AdminRoutes.unknownParameter(name, possible: "'plan'") }
            request.plan = value
        }
        let actions: [KeyRequest.Action] =
            switch route {
            case .keyReset: [.reset]
            case .keyGrant:
                [try Self.scan(await body(AcquireBody.maximumBytes), like: #"{"tokens":500}"#, KeyBody.grant)]
            case _ where method == .get: [.show]
            case _ where method == .delete: [.erase]
            default:
                try Self.scan(
                    await body(AcquireBody.maximumBytes), like: #"{"plan":"pro"} or {"blockFor":"1h"}"#, KeyBody.actions
                )
            }
        request.items = actions.map { KeyRequest.Item(key: target.key, action: $0) }
        let answer: KeyAnswer = try await submit(request, by: caller)
        switch answer {
        case _ where method == .delete:
            return AdminRoutes.ok(encoding: ["deleted": true]).marked(replayed: answer.isReplayed)
        case .done(let state?), .replayed(let state?):
            var status = KeyStatus(state)
            status.noteKeptTerms(after: actions)
            if request.isReadOnly {
                status.key = await fingerprint(of: target.key, inRule: rule)
                let trace: KeyTrace = await control.traces(of: [(rule, target.key)]).traces[0]
                await add(trace, of: target.key, inRule: rule, to: &status)
            }
            status.visitorKey = await visitorKey(meantBy: target.key, inRule: rule)
            return AdminRoutes.ok(encoding: status).marked(replayed: answer.isReplayed)
        case _ where request.isReadOnly:
            throw Problem.unavailable("the state of the key could not be read in time", remedy: "try again")
        // An error would make the caller repeat a change that is done.
        default: return AdminRoutes.ok(encoding: ["changed": 1]).marked(replayed: answer.isReplayed)
        }
    }

    /// Adds a key's refusals and slots to its state.
    func add(_ trace: KeyTrace, of key: [UInt8], inRule name: String, to status: inout KeyStatus) async {
        status.add(trace.refusals)
        let rules: [VersionedRule] = await control.rules()
        guard let concurrency = rules.place(ofRule: name).flatMap({ rules[$0].rule.concurrency }),
            let use = await control.slotUse(of: key, inRule: name)
        else { return }
        status.add(use, of: concurrency, namedBy: trace)
    }

    /// Answers `PUT /v1/rules/{rule}/keys`.
    func changeMany(
        rule: String, _ query: [(name: String, value: String)], id: Invocation?, by caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        try caller.need(.keys(prefix: rule))
        guard query.isEmpty else { throw Problem.malformed("this path takes no query", remedy: "omit it") }
        let bytes: ByteBuffer = try await body(KeyBody.maximumBytes)
        let (items, keys) = try await parsing.run(for: caller, bytes: bytes.readableBytes) {
            Result {
                try Self.scan(bytes, like: #"{"keys":{"ann":{"plan":"pro"},"bob":{"plan":null}}}"#, KeyBody.items)
            }
        }.get()
        var request = KeyRequest(rule: rule, items: items)
        request.make(by: id)
        let answer: KeyAnswer = try await submit(request, by: caller)
        return AdminRoutes.ok(encoding: ["changed": keys]).marked(replayed: answer.isReplayed)
    }

    /// Answers `POST /v1/changes`.
    func changeTogether(
        _ query: [(name: String, value: String)], id: Invocation?, by caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        let request: KeyRequest = try await Self.checkedRequest(query, id: id, by: caller) {
            try Self.scan(await body(ChangesBody.maximumBytes), like: ChangesBody.example, ChangesBody.request)
        }
        let answer: KeyAnswer = try await submit(request, by: caller)
        return AdminRoutes.ok(encoding: ["changed": request.parts.count]).marked(replayed: answer.isReplayed)
    }

    /// Answers `POST /v1/refund`.
    func refund(
        _ query: [(name: String, value: String)], id: Invocation?, by caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        let request: KeyRequest = try await Self.checkedRequest(query, id: id, by: caller) {
            try Self.scan(
                await body(AcquireBody.maximumBytes), like: #"{"rule":"api","key":"ann","cost":5}"#, KeyBody.refund)
        }
        guard case .refunded(let returned, let isReplayed) = try await submit(request, by: caller) else {
            throw Self.unknownResult(of: request)
        }
        return AdminRoutes.ok(encoding: ["returned": returned]).marked(replayed: isReplayed)
    }

    /// Reads and checks a request whose body names its rules and keys.
    private static func checkedRequest(
        _ query: [(name: String, value: String)], id: Invocation?, by caller: Caller,
        reading read: () async throws -> KeyRequest
    ) async throws -> KeyRequest {
        try caller.needSomeKeys()
        guard query.isEmpty else { throw Problem.malformed("this path takes no query", remedy: "omit it") }
        var request: KeyRequest = try await read()
        for part in request.parts {
            try caller.need(.keys(prefix: part.rule))
            try check(key: part.items[0].key)
        }
        request.make(by: id)
        return request
    }

    /// Answers `GET /v1/keys/history`.
    func history(_ query: [(name: String, value: String)], for caller: Caller) async throws(Problem) -> Response {
        try caller.needSomeKeyChanges()
        if let other = query.first(where: { !["rule", "key", "top"].contains($0.name) }) {
            throw AdminRoutes.unknownParameter(other.name, possible: "'rule', 'key' and 'top'")
        }
        let (rule, top) = try AdminRoutes.ruleAndTop(query.filter { $0.name != "key" })
        if let rule { try caller.needToListKeys(ofRule: rule) }
        let names: [[UInt8]]? = query.last { $0.name == "key" }.map {
            let key: [UInt8] = KeyText.key(of: $0.value)
            return [Array(key.prefix(PastKeyChange.maximumKeyBytes)), KeyFingerprint.name(of: key)]
        }
        let isCurrent: Bool = await control.catchUp()
        let changes: [PastKeyChange] = await control.keyChanges().filter {
            (rule == nil || $0.rule == rule) && names?.contains($0.key) != false
                && caller.seesKeyChanges(ofRule: $0.rule)
        }
        return AdminRoutes.ok(encoding: KeyHistory(changes, top: top, stale: isCurrent ? nil : true))
    }

    /// Throws if a key that has come in a URL is a credential. Its caller would otherwise go on filling logs with them.
    func checkURL(withKey key: [UInt8], ofRule rule: String) async throws(Problem) {
        guard let fingerprint = await fingerprint(of: key, inRule: rule) else { return }
        throw Self.credentialInURL(ofRule: rule, named: fingerprint)
    }

    static func credentialInURL(ofRule rule: String, named fingerprint: String) -> Problem {
        .malformed(
            "the keys of the rule '\(rule)' are credentials, and proxies log URLs",
            remedy: "send the key in the header field 'Millrace-Key', as current clients do, or name it \(fingerprint)")
    }

    /// Nil unless the rule counts this key under another name.
    private func fingerprint(of key: [UInt8], inRule name: String) async -> String? {
        let rules: [VersionedRule] = await control.rules()
        guard let place = rules.place(ofRule: name), rules.hasSecretKeys(rules[place].rule),
            case let fingerprint = KeyFingerprint.name(of: key), fingerprint != key
        else { return nil }
        return KeyText.text(of: fingerprint)
    }

    private func visitorKey(meantBy key: [UInt8], inRule name: String) async -> String? {
        guard Visitor.range(in: key) != nil else { return nil }
        return await control.rules().first { $0.rule.name == name }.flatMap { Visitor.key(meantBy: key, in: $0.rule) }
    }

    /// Returns only a success.
    func submit(_ request: KeyRequest, by caller: Caller) async throws(Problem) -> KeyAnswer {
        if let wrong = request.parts.first(where: { !Rule.isName($0.rule) }) {
            throw .unknownRule(wrong.rule, near: [])
        }
        if let fault = request.fault { throw Self.refusal(fault) }
        let answer: KeyAnswer = await withCheckedContinuation { continuation in
            control.submit(request, by: caller.name) { continuation.resume(returning: $0) }
        }
        switch answer {
        case .done, .replayed, .listed, .refunded: return answer
        case .conflict: throw .reusedKey
        case .noSuchRule:
            let rules: [VersionedRule] = await control.rules()
            let unknown: [KeyRequest] = request.parts.filter { rules.place(ofRule: $0.rule) == nil }
            // The keys of a deleted rule can be erased.
            let blamed: KeyRequest? = unknown.first { $0.items.first?.action != .erase } ?? unknown.first
            throw await control.unknownRule((blamed ?? request).rule, for: caller)
        case .refused(let reason): throw Self.refusal(reason)
        case .unavailable(let reason): throw AdminRoutes.problem(ControlError(.unavailable, reason))
        case .unknown where request.isReadOnly:
            throw .unavailable("the state of the key could not be read in time", remedy: "try again")
        case .unknown: throw Self.unknownResult(of: request)
        }
    }

    private static func unknownResult(of request: KeyRequest) -> Problem {
        .unavailable(
            "the change was not committed in time, and may still take effect",
            remedy: request.idempotencyKey != nil
                ? "send it again with the same 'Idempotency-Key', at any node"
                : "look at GET \(Route.keyHistory.rawValue) before you repeat a grant, a refund or a new window; "
                    + "others can be repeated")
    }

    static func check(key: [UInt8]) throws(Problem) {
        guard !(1...Rule.maximumKeyBytes).contains(key.count) else { return }
        throw .malformed(
            "the key is \(key.count) bytes long", remedy: "use a key of 1 to \(Rule.maximumKeyBytes) bytes")
    }

    static func refusal(_ reason: String, remedy: String = "correct it; nothing was changed") -> Problem {
        Problem(
            status: .unprocessableContent, name: "refused", title: "The request is refused", detail: reason,
            remedy: remedy)
    }

    static func scan<Value>(
        _ body: ByteBuffer, like example: String, _ parse: (Span<UInt8>) throws(ScanError) -> Value
    ) throws(Problem) -> Value {
        do { return try parse(body.readableBytesUInt8Span) } catch {
            let detail: String = "body, byte \(error.offset): \(error.message)"
            throw error.isOfMeaning ? refusal(detail) : .malformed(detail, remedy: "send JSON such as \(example)")
        }
    }
}

extension KeyAnswer {
    fileprivate var isReplayed: Bool { if case .replayed = self { true } else { false } }
}

extension NodeControl {
    /// Throws unless this node knows all changes so far.
    func needToCatchUp() async throws(Problem) {
        guard await catchUp() else {
            throw .unavailable("this node may have missed changes", remedy: "try again, or at another node")
        }
    }

    /// Throws if this node knows no such rule.
    func rule(named name: String, for caller: Caller) async throws(Problem) -> Rule {
        guard let found = await rules().first(where: { $0.rule.name == name }) else {
            throw await unknownRule(name, for: caller)
        }
        return found.rule
    }

    func unknownRule(_ name: String, for caller: Caller) async -> Problem {
        let known: [String] = await rules().map(\.rule.name).filter(caller.knownRules.includes(_:))
        return .unknownRule(name, near: NearestName.near(name, among: known, limit: 5))
    }
}
