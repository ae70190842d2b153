import HTTPTypes
import HummingbirdCore
import Logging
import MillraceAccessTokens
import MillraceEnvoyRateLimit
import MillraceLimiterCore
import MillraceWire
import NIOCore
import NIOHTTP1
import Synchronization

/// Answers reverse proxies: takes one token under each rule for the visitor of a ``CheckRequest``.
///
/// A proxy may let a visitor pass if its question fails. So errors are only for what the operator has set up, and for
/// nodes that cannot decide. Whatever a visitor can cause is counted or refused.
final class Checker: Sendable {
    private let acquirer: Acquirer
    private let access: PortAccess
    private let proxies: TrustedProxies
    private let logger: Logger
    private let hasWarnedOfPlan = Atomic(false)
    private let hasWarnedOfAddress = Atomic(false)
    private let hasWarnedOfMethod = Atomic(false)

    init(acquirer: Acquirer, access: PortAccess, proxies: TrustedProxies, logger: Logger) {
        self.acquirer = acquirer
        self.access = access
        self.proxies = proxies
        self.logger = logger
    }

    /// Answers a request that the event loop has passed on. Throws as ``Acquirer`` does.
    func respond(to request: CheckRequest, _ head: HTTPRequest, client channel: any Channel) async throws -> Response {
        guard var chain = try chain(of: request, from: channel.remoteAddress) else { return Response(status: .ok) }
        var acquirer: Acquirer = acquirer
        if request.id != nil { acquirer.author = token(in: request.fields)?.name ?? "" }
        var step: Acquirer.Step = chain.step(by: acquirer)
        while case .undecided(let pending, let answer) = step {
            let decision: Decision = try await acquirer.decision(of: pending, for: answer, client: channel)
            step = chain.goesOn(after: decision) ? chain.step(by: acquirer) : .decided(decision, answer)
        }
        return try await acquirer.finish(step, for: head, client: channel)
    }

    /// Finds the visitor's bucket under each rule, and takes nothing. Nil if no rule counts the request.
    func chain(of request: CheckRequest, from peer: SocketAddress?) throws(Problem) -> Chain? {
        try authorize(request)
        guard let directory = acquirer.path.directory else { throw Acquirer.problem(.starting) }
        guard request.rules.utf8.contains(UInt8(ascii: ",")) else {
            let place: Int = try Checker.place(ofRule: request.rules, in: directory)
            let visitor: Visitor = visitor(of: request, from: peer, directory.rules[place].rule.visitors)
            guard let link = try link(at: place, for: visitor, of: request, in: directory) else { return nil }
            return Chain(link, then: [], drift: directory.drift)
        }
        let places: [Int] = try Checker.places(ofChain: request.names, in: directory)
        var visitor: Visitor = visitor(of: request, from: peer, directory.rules[places[0]].rule.visitors)
        var (first, later): (Chain.Link?, [Chain.Link]) = (nil, [])
        for place in places {
            // Reading the address costs as much as a decision, and most rules read it in the same way.
            let options: VisitorOptions = directory.rules[place].rule.visitors
            if options != visitor.options { visitor = self.visitor(of: request, from: peer, options) }
            guard let link = try link(at: place, for: visitor, of: request, in: directory) else { continue }
            if first == nil { first = link } else { later.append(link) }
        }
        guard let first else { return nil }
        return Chain(first, then: later, drift: directory.drift)
    }

    private func visitor(of request: CheckRequest, from peer: SocketAddress?, _ options: VisitorOptions) -> Visitor {
        let visitor = Visitor(fields: request.fields, peer: peer, proxies: proxies, options: options)
        warn(aboutProxy: peer, of: visitor)
        return visitor
    }

    /// Checks what does not depend on the visitor, so that a wrong chain fails for everybody.
    private static func places(ofChain names: [String], in directory: RuleDirectory) throws(Problem) -> [Int] {
        guard names.count <= Chain.maximumLength else {
            throw invalidChain("it has more than \(Chain.maximumLength) rules", remedy: "name fewer rules")
        }
        var places: [Int] = []
        places.reserveCapacity(names.count)
        for name in names {
            let place: Int = try place(ofRule: name, in: directory)
            guard !places.contains(place) else {
                throw invalidChain("it has rule '\(name)' twice", remedy: "name each rule once")
            }
            places.append(place)
            guard places.count == names.count || !directory.policies[place].isMeter else {
                throw invalidChain(
                    "rule '\(name)' is a meter, so it would bill the requests that a later rule refuses",
                    remedy: "name at most one meter, and put it last")
            }
        }
        return places
    }

    private static func place(ofRule name: String, in directory: RuleDirectory) throws(Problem) -> Int {
        guard Rule.isName(name), let place = directory.rules.place(ofRule: name) else { throw unknown(name) }
        return place
    }

    /// Nil if the rule does not count the request.
    private func link(at place: Int, for visitor: Visitor, of request: CheckRequest, in directory: RuleDirectory)
        throws(Problem) -> Chain.Link?
    {
        let rule: String = directory.rules[place].rule.name
        let source = directory.rules[place].rule.keySource
        guard visitor.isCounted else { return nil }
        let key = directory.shortened(visitor.key(from: source, isSecret: directory.rules[place].rule.hasSecretKeys))
        guard var bucket = directory.bucket(rule: rule.utf8.span.bytes, key: key.span.bytes) else {
            throw Checker.unknown(rule)
        }
        if directory.hasOnlySlots(bucket) { throw .onlySlots(rule, status: .internalServerError) }
        if visitor.isAmbiguous(for: source), !bucket.isShadow {
            throw Checker.ambiguous("key", field: "by which requests are counted", status: request.refusal)
        }
        if bucket.isAccount, let policy = directory.policy(of: bucket) {
            bucket.plan = policy.plan(ofVisitor: visitor.address?.bits)
        }
        if let field = directory.rules[place].rule.planHeader {
            switch visitor.plan(in: field) {
            case .ambiguous where !bucket.isShadow:
                throw Checker.ambiguous("plan", field: "that names the plan", status: request.refusal)
            case .ambiguous, .absent: break
            case .named(let plan):
                // An error could let the visitor pass without any limit, and a refusal would lock out the customers of
                // a plan that was renamed. So an unknown plan counts as none.
                if let named = directory.bucket(bucket, plan: plan) {
                    bucket = named
                } else {
                    warn(aboutPlan: plan, of: rule)
                }
            }
        }
        bucket.listsLimits = true
        let answer = DecisionAnswer(
            rule: rule, bucket: bucket, hasLegacyHeaders: acquirer.hasLegacyHeaders,
            visitorRefusal: request.refusal)
        guard directory.isMetered(bucket), Checker.canWithdrawTurns(of: bucket), let id = request.id,
            let given = Invocation(ofProxy: id, for: bucket.id)
        else { return Chain.Link(key: key, answer: answer) }
        return Chain.Link(
            key: key, answer: answer, invocation: given.used(by: directory) { _ in true },
            note: directory.hasJournal(bucket) ? given.note() : nil)
    }

    /// Whether a visitor who leaves the queue is taken off the bill although its call has an id. That needs the id for
    /// the whole wait, and a node withdraws no call that `onIsolation` could admit.
    private static func canWithdrawTurns(of bucket: RequestedBucket) -> Bool {
        bucket.maximumWait == 0 || bucket.maximumWait < IdempotencyKey.lives.lowerBound && bucket.onIsolation != .allow
    }

    /// The proxy's token; nil if the node knows none of those in the request.
    func token(in fields: HTTPHeaders) -> AccessToken? {
        // A proxy may add its own field beside one that the visitor has sent.
        fields[CheckRequest.tokenField].lazy.compactMap { self.access.token($0.utf8) }.first
    }

    private func authorize(_ request: CheckRequest) throws(Problem) {
        guard !access.isOpen else { return }
        guard let token = token(in: request.fields) else {
            throw Problem(
                status: .unauthorized, name: "unauthorized", title: "The proxy needs a token",
                detail: "the header field '\(CheckRequest.tokenField)' is missing, or the node does not know its token",
                remedy: "let the proxy set that field to a token with the scope 'decide'",
                headers: [HTTPField(name: .wwwAuthenticate, value: "\(CheckRequest.tokenField) realm=\"millrace\"")])
        }
        guard !token.decides.isAll else { return }
        let caller = Caller(token: token)
        try caller.needSome(.decide)
        for name in request.names { try caller.need(.decide(prefix: name)) }
    }

    /// Visitors see the answer, so it does not suggest other rules, and is no 404, which would mean their page. It is
    /// no 503 either, for which proxies avoid the node.
    private static func unknown(_ rule: String) -> Problem {
        .unknownRule(rule, near: [], status: .internalServerError)
    }

    private static func invalidChain(_ detail: String, remedy: String) -> Problem {
        Problem(
            status: .internalServerError, name: "invalid-chain", title: "The proxy's chain of rules is wrong",
            detail: detail, remedy: remedy)
    }

    private static func ambiguous(_ what: String, field: String, status: HTTPResponse.Status) -> Problem {
        Problem(
            status: status, name: "ambiguous-\(what)", title: "The request has several \(what)s",
            detail: "the header field \(field) has different values", remedy: "send the field once",
            headers: [HTTPField(name: .retryAfter, value: "1")])
    }

    private func warn(aboutPlan plan: String, of rule: String) {
        guard !hasWarnedOfPlan.exchange(true, ordering: .relaxed) else { return }
        logger.warning(
            "a proxy names an unknown plan, so its visitor counts as having none: add the plan, or correct the proxy",
            metadata: ["rule": "\(rule)", "plan": "\(Rule.isName(plan) ? plan : "(not a valid name)")"])
    }

    private func warn(aboutProxy peer: SocketAddress?, of visitor: Visitor) {
        if let field = visitor.faultyField, !hasWarnedOfAddress.exchange(true, ordering: .relaxed) {
            logger.warning(
                "a proxy sends no valid address in \(field), so its visitors may share one: correct the proxy",
                metadata: ["address": "\(peer?.ipAddress ?? "")"])
        }
        if visitor.lacksMethod, !hasWarnedOfMethod.exchange(true, ordering: .relaxed) {
            logger.warning(
                "a proxy does not send \(Visitor.methodField), so all methods count: let it set that field",
                metadata: ["address": "\(peer?.ipAddress ?? "")"])
        }
    }
}
