import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceConnections
import MillraceDescriptors
import MillraceLimiterCore
import MillraceWire
import NIOCore
import NIOHTTP1

/// Checks the token of a request, and passes the request on to the function that answers it.
struct Router: Sendable {
    let acquirer: Acquirer
    let admin: AdminRoutes
    let checker: Checker
    let gubernator: GubernatorRoutes
    let slots: SlotRoutes
    let keys: KeyRoutes
    let notices: NoticeRoute
    let journal: JournalRoutes
    let events: EventRoutes
    let recording: RecordRoute
    let backups: BackupRoute
    let access: PortAccess
    let rejectedCalls: RejectedCalls
    /// Whether the node only listens on the loopback interface.
    let isLoopback: Bool
    /// The DNS names of the node, in lower case.
    let names: Set<String>
    private let lists: PageQueue = PageQueue()

    /// Answers a request. Throws only if the connection cannot be used any more.
    ///
    /// `body` reads the body of the request. Its argument is the maximum length.
    func respond(
        _ head: HTTPRequest, client channel: any Channel, body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        var response: Response
        do {
            // Nearly all requests are of this kind, so the path is not taken apart.
            if head.path == Route.acquire.rawValue, head.method == .post {
                let acquirer: Acquirer = try acquirer.serving(caller(of: head))
                let bytes: ByteBuffer = try await body(AcquireBody.maximumBytes)
                return try await CallRoute(acquirer: acquirer, client: channel).respond(.acquire, of: "", head, bytes)
            }
            if head.path == Route.batch.rawValue, head.method == .post {
                let caller: Caller = try caller(of: head)
                let batch = BatchRoute(
                    acquirer: try acquirer.serving(caller), rejections: rejections(of: caller.token, channel))
                return try await batch.respond(to: head) { try await body(BatchScanner.maximumBytes) }
            }
            if let check = CheckRequest(head) {
                response = try await checker.respond(to: check, head, client: channel)
            } else {
                response = try await route(head, client: channel, body: body)
            }
        } catch let problem as Problem {
            response = reject(head, with: problem, client: channel)
        } catch let error as NIOTooManyBytesError {
            let problem: Problem = .tooLarge("the body", maximum: error.maxBytes ?? AcquireBody.maximumBytes)
            response = reject(head, with: problem, client: channel)
        }
        // Such a request has the same URL for all keys.
        if RequestTarget.fields.contains(where: { head.headerFields.contains($0.field) }) {
            response.headers[.cacheControl] = "no-store"
        }
        return head.method == .head ? response.createHeadResponse() : response
    }

    /// The response to a request that has failed. A call for a decision counts as rejected.
    private func reject(_ head: HTTPRequest, with problem: Problem, client channel: any Channel) -> Response {
        if let check = CheckRequest(head) {
            rejections(of: checker.token(in: check.fields), channel).note(problem)
        } else if let target = RequestTarget(head.path ?? "/"), Route.find(target.segments)?.route.isDecision == true {
            rejections(of: token(head.headerFields[.authorization]), channel).note(problem)
        }
        return problem.response
    }

    private func rejections(of token: AccessToken?, _ channel: any Channel) -> RejectionCounter {
        RejectionCounter(calls: rejectedCalls, token: token?.name, channel: channel)
    }

    private func route(
        _ head: HTTPRequest, client channel: any Channel, body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        guard var target = RequestTarget(head.path ?? "/") else {
            throw Problem.malformed("the path is not percent-encoded UTF-8", remedy: "encode it as RFC 3986 says")
        }
        guard var (route, parameter) = Route.find(target.segments) else {
            // Authenticate first, because the error lists the valid paths.
            _ = try caller(of: head)
            throw unknownPath(head)
        }
        if route == .page || route == .events, let problem = BrowserCheck.pageProblem(head, names: names) {
            throw problem
        }
        if route.isPublic {
            _ = try method(head, of: route.methods)
            return try await answerPublic(route)
        }
        let caller = try caller(of: head)
        let method = try method(head, of: route.methods)
        if let (rule, key) = target.subject, caller.knownRules.includes(rule) {
            try await keys.checkURL(withKey: key, ofRule: rule)
        }
        try target.add(from: head.headerFields)
        if let same = route.withKeyInPath { (route, parameter) = (same, try target.takeRule()) }
        switch route {
        case .rules: return try await routeRules(method, head, target, caller, body: body)
        case .rule: return try await routeRule(parameter, method, target, caller, body: body)
        case .key, .keyReset, .keyGrant:
            let id: Invocation? = method == .get ? nil : try Invocation(of: head)
            return try await keys.respond(route, method, rule: parameter, target, id: id, by: caller, body: body)
        case .ruleKeys where method == .get, .usage, .keyUsage:
            if route != .keyUsage { await RequestMemory.current?.beginPage(in: lists) }
            return try await keys.list(route, rule: parameter, target, for: caller)
        case .changes:
            return try await keys.changeTogether(target.query, id: Invocation(of: head), by: caller, body: body)
        case .refund: return try await keys.refund(target.query, id: Invocation(of: head), by: caller, body: body)
        case .notices:
            return try await notices.respond(target.query, head, client: channel) { () throws(Problem) in
                try self.caller(of: head)
            }
        case .journal:
            return try await journal.read(target.query, client: channel) { () throws(Problem) in
                try self.caller(of: head)
            }
        case .acknowledge:
            try caller.need(.journal)
            return try await journal.acknowledge(try await body(AcquireBody.maximumBytes))
        case .readers, .reader:
            try caller.need(.journal)
            return try await route == .readers ? journal.readers() : journal.change(reader: parameter, method)
        case .journalSettings:
            try caller.need(.admin)
            return try await journal.changeSettings(try await body(AcquireBody.maximumBytes))
        case .closeRestore:
            try caller.need(.admin)
            return try await journal.closeRestore(target.query, for: caller)
        case .replay:
            try caller.need(.admin)
            return try await journal.replay(
                try await body(KeyBody.maximumBytes), id: Invocation(of: head), by: caller, through: keys)
        case .plans: return try await keys.plans(ofRule: parameter, for: caller)
        case .ruleKeys:
            let id: Invocation? = try Invocation(of: head)
            return try await keys.changeMany(rule: parameter, target.query, id: id, by: caller, body: body)
        case .keySearch: return try await KeySearch(routes: keys).respond(target, head, for: caller)
        case .keyHistory: return try await keys.history(target.query, for: caller)
        case .domain:
            try caller.need(.rules(prefix: Domain.ruleNamePrefix(of: parameter)))
            return try await admin.deleteDomain(parameter, by: caller, force: AdminRoutes.isForced(target.query))
        case .rollback: return try await admin.rollBack(target.query, by: caller)
        case .acquire, .reserve, .commit, .cancel, .progress, .renew, .charge, .undo, .batch, .descriptors, .rateLimits:
            return try await decide(route, parameter, head, by: caller, client: channel, body: body)
        case .slots:
            try caller.needSome(.decide)
            return try await slots.take(try await body(AcquireBody.maximumBytes), for: caller, client: channel)
        case .slot:
            try caller.needSome(.decide)
            return try await method == .put ? slots.renew(parameter) : slots.giveBack(parameter)
        case .member, .backup, .purge, .leader, .record, .clockSync, .clockSkip: try caller.need(.admin)
        case .dryRun, .domains, .history: try caller.needToSeeSomeRules()
        case .members, .cluster, .clock, .keys, .events, .metrics: try caller.needSome(.read)
        default: try caller.need(.read)
        }
        return switch route {
        case .member where method == .put: try await admin.addMember(parameter, target.query)
        case .member: try await admin.removeMember(parameter, target.query)
        case .backup: try await backups.respond(to: channel)
        case .purge: try await admin.purgeLog()
        case .leader: try await admin.transferLeadership(target.query)
        case .clock: try await admin.clock()
        case .clockSync: try await admin.syncClock()
        case .clockSkip: try await admin.skipClock(target.query)
        case .dryRun: try await admin.dryRun(head, target.query, try await body(AdminRoutes.maximumBytes), for: caller)
        case .domains: try await admin.listDomains(for: caller)
        case .history: try await admin.history(target.query, for: caller)
        case .members: await admin.members()
        case .cluster: await admin.cluster(for: caller)
        case .keys: try await admin.hotKeys(target.query, for: caller)
        case .events:
            whileAllowed(head, try events.events(target.query, for: caller)) { now throws(Problem) in
                if now.reads != caller.reads { try now.need(.read) }
            }
        case .record:
            whileAllowed(head, try await recording.record(target.query)) { now throws(Problem) in try now.need(.admin) }
        case .metrics: await admin.metrics(for: caller)
        default: throw unknownPath(head)
        }
    }

    /// Makes an endless answer stop when its token is withdrawn, or no longer passes `check`.
    private func whileAllowed(
        _ head: HTTPRequest, _ response: Response, check: @escaping @Sendable (Caller) throws(Problem) -> Void
    ) -> Response {
        var response = response
        response.body = response.body.map { part in
            try check(caller(of: head))
            return part
        }
        return response
    }

    /// Answers a request that needs no token.
    private func answerPublic(_ route: Route) async throws(Problem) -> Response {
        switch route {
        case .readyz: try admin.readyz()
        case .envoyHealth: try admin.rateLimitHealth()
        case .healthCheck: await gubernator.healthCheck()
        case .liveCheck: gubernator.liveCheck()
        case .description: OpenAPI.response
        case .page: Page.response(needsToken: !access.isOpen)
        default: admin.healthz()
        }
    }

    /// Answers a request that takes tokens or gives them back.
    private func decide(
        _ route: Route, _ id: String, _ head: HTTPRequest, by caller: Caller, client channel: any Channel,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        let acquirer: Acquirer = try acquirer.serving(caller)
        func call(_ kind: JoinedCall.Kind) async throws -> Response {
            let bytes: ByteBuffer =
                [.cancel, .renew].contains(kind) ? ByteBuffer() : try await body(AcquireBody.maximumBytes)
            return try await CallRoute(acquirer: acquirer, client: channel).respond(kind, of: id, head, bytes)
        }
        switch route {
        case .reserve: return try await call(.reserve)
        case .commit: return try await call(.commit)
        case .cancel: return try await call(.cancel)
        case .progress: return try await call(.progress)
        case .renew: return try await call(.renew)
        case .undo: return try await call(.undo)
        case .charge: return try await call(.charge)
        case .descriptors:
            return try await acquirer.shouldRateLimit(
                body, by: caller, rejections: rejections(of: caller.token, channel))
        case .rateLimits:
            // Its keys belong to no rule.
            try caller.need(.decide)
            return try await gubernator.getRateLimits(
                try await body(GubernatorRoutes.maximumBytes), rejections: rejections(of: caller.token, channel))
        default: throw Problem.malformed("this path takes no query", remedy: "POST \(route.rawValue)")
        }
    }

    /// Answers requests for `/v1/rules`.
    private func routeRules(
        _ method: HTTPRequest.Method, _ head: HTTPRequest, _ target: RequestTarget, _ caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        switch method {
        case .get:
            try caller.needToSeeSomeRules()
            return try await admin.listRules(target.query, for: caller)
        case .post: try checkContentType(head)
        default: break
        }
        try caller.needSome(.rules(prefix: ""))
        return try await admin.applyFile(head, target.query, try await body(AdminRoutes.maximumBytes), by: caller)
    }

    /// Answers requests for `/v1/rules/{name}`.
    private func routeRule(
        _ name: String, _ method: HTTPRequest.Method, _ target: RequestTarget, _ caller: Caller,
        body: (Int) async throws -> ByteBuffer
    ) async throws -> Response {
        if method == .get { try caller.needToSee(rule: name) } else { try caller.need(.rules(prefix: name)) }
        let force: Bool = try AdminRoutes.isForced(target.query)
        return switch method {
        case .get: try await admin.getRule(name, for: caller)
        case .put: try await admin.putRule(name, try await body(AdminRoutes.maximumBytes), by: caller, force: force)
        default: try await admin.deleteRule(name, by: caller, force: force)
        }
    }

    private func unknownPath(_ head: HTTPRequest) -> Problem {
        let paths = Route.allCases.map(\.rawValue).joined(separator: ", ")
        return Problem(
            status: .notFound, name: "unknown-path", title: "There is nothing at this path",
            detail: "'\(String((head.path ?? "").prefix(120)))' is not one of \(paths)",
            remedy: "use one of these paths")
    }

    /// Checks that the method is one of `allowed`, and returns it. HEAD counts as GET.
    private func method(_ head: HTTPRequest, of allowed: [HTTPRequest.Method]) throws(Problem) -> HTTPRequest.Method {
        let method: HTTPRequest.Method = head.method == .head ? .get : head.method
        if allowed.contains(method) { return method }
        var names = allowed.map(\.rawValue)
        if allowed.contains(.get) { names.append("HEAD") }
        let list = names.joined(separator: ", ")
        throw Problem(
            status: .methodNotAllowed, name: "method-not-allowed", title: "This path does not take that method",
            detail: "\(String(head.method.rawValue.prefix(20))) is not one of \(list)", remedy: "use \(list)",
            headers: [HTTPField(name: .allow, value: list)])
    }

    /// Throws unless the content type is JSON or YAML. Forms on web pages cannot send these types, and scripts only can
    /// after the browser has asked this server.
    private func checkContentType(_ head: HTTPRequest) throws(Problem) {
        let type = (head.headerFields[.contentType] ?? "").lowercased()
        if type.contains("json") || type.contains("yaml") { return }
        throw Problem(
            status: .unsupportedMediaType, name: "content-type", title: "The body's type is not declared",
            detail: "the content type is '\(String(type.prefix(80)))'",
            remedy: "send 'Content-Type: application/json' or 'application/yaml'")
    }

    /// Finds the caller's token. Throws if it is missing or not known. If no token is needed, the request must not come
    /// from another site's page.
    private func caller(of head: HTTPRequest) throws(Problem) -> Caller {
        guard !access.isOpen else {
            if let problem = BrowserCheck.problem(head, isLoopback: isLoopback, names: names) { throw problem }
            return Caller(of: head)
        }
        if let token = token(head.headerFields[.authorization]) { return Caller(token: token) }
        throw Problem(
            status: .unauthorized, name: "unauthorized", title: "The request needs a token",
            detail: "the header field 'Authorization: Bearer …' is missing, or the node does not know its token",
            remedy:
                "send a token that the node knows; 'millrace' takes it from the environment variable MILLRACE_TOKEN",
            headers: [HTTPField(name: .wwwAuthenticate, value: "Bearer realm=\"millrace\"")])
    }

    /// The token in the value of the field `Authorization`; nil if the node does not know it.
    private func token(_ authorization: String?) -> AccessToken? {
        let scheme = "bearer "
        guard let authorization, authorization.utf8.count >= scheme.utf8.count,
            authorization.prefix(scheme.count).lowercased() == scheme
        else { return nil }
        return access.token(authorization.utf8.dropFirst(scheme.utf8.count))
    }

    /// Whether the header fields have a valid token, or none is needed.
    func knows(_ fields: HTTPHeaders) -> Bool {
        access.isOpen || token(fields.first(name: "authorization")) != nil || checker.token(in: fields) != nil
    }

    /// The name that the history shows for the sender of a plain request.
    func name(ofSenderOf request: PlainRequest) -> String {
        // The other fields of a check are a visitor's.
        if let check = request.check { return checker.token(in: check.fields)?.name ?? "" }
        return token(request.authorization)?.name
            ?? Caller(user: request.head.headers.first(name: Caller.userField.rawName)).name
    }

    /// Whether the sender of a plain request may take tokens. ``respond(_:client:body:)`` says why not.
    ///
    /// It sets `limitedToken` as in ``Acquirer/limitedToken``.
    func allowsDecision(_ request: PlainRequest, limitedToken: inout AccessToken?) -> Bool {
        // ``Checker`` looks at a proxy's token itself.
        if request.check != nil { return true }
        guard access.isOpen else {
            guard let token = token(request.authorization) else { return false }
            limitedToken = token.decides.isAll ? nil : token
            return !token.decides.isEmpty
        }
        return !isLoopback || BrowserCheck.isOwn(request.host ?? "", names: names)
    }
}
