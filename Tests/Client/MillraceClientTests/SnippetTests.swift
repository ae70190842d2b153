import Logging
import MillraceClient
import MillraceTLS
import NIOCore
import ServiceLifecycle
import UnixSignals

// The snippets of the documentation, as a compiler sees them. None of it runs. ``DocumentationTests`` checks that
// nothing is missing here.

private struct TooManyRequests: Error { var retryAfter: Duration? }
private struct Answer {
    var tokens: Int
    var cents: Int = 0
}
private struct Model {
    func complete(_ prompt: String, maximumTokens: Int = 0) async throws -> Answer { Answer(tokens: 1) }
}
private struct User { var id = "42" }
private struct Job { func run() async throws {} }
private enum Field { case retryAfter }
private struct Response { var headers: [Field: String] = [:] }

private func theClass(logger: Logger, server: some Service) async throws {
    let client = try MillraceClient(.init(nodes: .list(["127.0.0.1:7201", "127.0.0.1:7202", "127.0.0.1:7203"])))
    let group = ServiceGroup(services: [client, server], gracefulShutdownSignals: [.sigterm], logger: logger)
    let decision = try await client.tryAcquire("api", key: "user:42")
    _ = (group, decision)
}

private func theFrontPage(logger: Logger, server: some Service, user: User) async throws {
    let client = try MillraceClient(.init(nodes: .list([.hostname("127.0.0.1", port: 7201)])), logger: logger)
    let decision = try await client.tryAcquire("api", key: user.id)
    guard decision.isAllowed else { throw TooManyRequests(retryAfter: decision.retryAfter) }
}

private func decisions(_ client: MillraceClient, logger: Logger) async throws {
    let decision = try await client.tryAcquire("api", key: "user:42")
    guard decision.isAllowed else { throw TooManyRequests(retryAfter: decision.retryAfter) }
    if case .unavailable = decision.outcome { logger.warning("not limited", metadata: ["rule": "\(decision.rule)"]) }
}

private func configurations() throws {
    var configuration = MillraceClient.Configuration(
        nodes: .list([.hostname("10.0.0.1", port: 7201), .hostname("10.0.0.2", port: 7201)]))
    configuration.name = "checkout"
    let addresses: [MillraceClient.NodeAddress] = [
        .hostname("millrace-1.internal", port: 7201), .hostname("10.0.0.2", port: 7201),
    ]
    _ = (configuration, addresses)
    _ = [
        MillraceClient.Configuration(nodes: .list([.hostname("millrace-1.internal", port: 7201)])),
        MillraceClient.Configuration(nodes: .list(["10.0.0.1:7201", "10.0.0.2:7201"])),
        MillraceClient.Configuration(nodes: .dns(name: "millrace.internal", port: 7201)),
        MillraceClient.Configuration(nodes: .service("_millrace-clients._tcp.internal")),
        MillraceClient.Configuration(nodes: .file("/etc/millrace/nodes")),
    ]
}

private func now(_ client: MillraceClient, user: String) throws -> Bool? {
    if let decision = try client.tryAcquireNow("api", key: "user:42") { return decision.isAllowed }
    return try client.tryAcquireNow("api", key: user)?.isAllowed
}

private func outcomes(_ client: MillraceClient, user: User, response: inout Response) async throws {
    let decision = try await client.tryAcquire("api", key: user.id, cost: 3)
    switch decision.outcome {
    case .allowed: break
    case .limited: response.headers[.retryAfter] = "\(decision.retryAfter ?? .seconds(1))"
    case .unavailable: break  // the cluster is away and the rule says deny; this caller goes on all the same
    }
}

private func turns(_ client: MillraceClient, user: String) async throws {
    let decision = try await client.acquire("partner-api", key: "global", within: .seconds(2))
    let left = try await client.peek("api", key: "user:42").remaining
    _ = (decision, left)
    _ = try await client.tryAcquire("api", key: user, cost: 3)
    _ = try await client.acquire("api", key: user, within: .seconds(2))
    _ = try await client.peek("api", key: user)
    _ = client.bucket("api", key: "global")
}

private func buckets(_ client: MillraceClient, jobs: [Job]) async throws {
    let bucket = client.bucket("partner-api", key: "global")
    for job in jobs {
        guard try await bucket.tryAcquire().isAllowed else { break }
        try await job.run()
    }
    let decision = try await bucket.tryAcquire()
    _ = decision
}

private func permits(_ client: MillraceClient, user: String, tenant: String) async throws {
    let decision = try await client.acquireAll([
        .init("per-user", key: user), .init("per-tenant", key: tenant), .init("model-tokens", key: tenant, cost: 500),
    ])
    _ = decision
    _ = try await client.acquireAll([.init("user", key: user), .init("tenant", key: tenant)])
}

private func reservations(_ client: MillraceClient, _ model: Model, tenant: String, prompt: String) async throws {
    switch try await client.reserve("model-tokens", key: tenant, cost: 4_000, for: .seconds(60)) {
    case .refused(let decision):
        throw TooManyRequests(retryAfter: decision.retryAfter)
    case .reserved(let reservation):
        let answer = try await model.complete(prompt, maximumTokens: 4_000)
        try reservation.commit(answer.tokens)
    }
}

private func charges(_ client: MillraceClient, _ model: Model, tenant: String, prompt: String) async throws {
    let answer = try await model.complete(prompt)
    _ = try await client.charge("model-tokens", key: tenant, cost: answer.tokens)
    _ = try await client.charge("model-tokens", key: tenant, cost: 812)
    _ = try await client.reserve("model-tokens", key: tenant, cost: 4_000)
}

private struct Never: RateLimiting {
    func tryAcquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
    ) async throws -> MillraceClient.Decision {
        .limited(by: rule, limit: 10, retryAfter: .seconds(1))
    }
    func acquire(
        _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
    ) async throws -> MillraceClient.Decision {
        .limited(by: rule, limit: 10, retryAfter: .seconds(1))
    }
}

private func tls(_ configuration: inout MillraceClient.Configuration) throws {
    try configuration.useTLS(ca: "authority.pem")
    try configuration.useTLS(ca: "authority.pem", serverName: "millrace.internal")
}

private struct Renderer {
    func render(_ scene: String) async throws -> [UInt8] { Array(scene.utf8) }
}

private func slots(_ client: MillraceClient, _ renderer: Renderer, _ scene: String, tenant: String) async throws {
    let image = try await client.withSlot("render", key: "gpu", client: tenant) { _ in
        try await renderer.render(scene)
    }
    let held = try await client.takeSlot("render", key: "gpu")
    let other = try await held.work { try await renderer.render(scene) }
    _ = (image, other)
}

private struct LockedOut: Error {}
private func check(_ password: String, of name: String) async throws {}

private func plans(_ client: MillraceClient, customer: (id: String, plan: String?)) async throws {
    let decision = try await client.tryAcquire("api", key: customer.id, plan: customer.plan)
    _ = decision
}

private func keys(_ client: MillraceClient, name: String, password: String, user: String) async throws {
    guard try await client.tryAcquire("login", key: name).isAllowed else { throw LockedOut() }
    try await check(password, of: name)
    try await client.reset("login", key: name)
    _ = try await client.keyState("api", key: user)
    try await client.reset("api", key: user)
    try await client.block("api", key: user, for: .seconds(3_600))
    try await client.unblock("api", key: user)
    try await client.setPlan("api", key: user, to: "pro")
    try await client.grant("api", key: user, tokens: 500)
    try await client.grant("api", key: user, tokens: 500, lasting: true, idempotencyKey: "payment-7")
}

private func repeatable(_ client: MillraceClient, customer: some Identifiable<String>, job: some Identifiable<String>)
    async throws
{
    let decision = try await client.tryAcquire("api", key: customer.id, idempotencyKey: job.id)
    _ = decision
}

private func offerUpgrade() {}

private func refusals(_ decision: MillraceClient.Decision, advice: inout String) {
    if case .quota = decision.refusedBy { offerUpgrade() }
    switch decision.refusedBy {
    case .rate: advice = "slow down"
    case .quota(let quota): advice = "upgrade, or wait for \(quota.resetAfter)"
    case .block: advice = "ask support"
    case nil: break
    }
}

private func severalLimits(_ client: MillraceClient, _ model: Model, user: String, team: String, prompt: String)
    async throws
{
    let permits: [MillraceClient.Permit] = [
        .init("model-tokens", key: user, cost: 4_000), .init("cents", key: team, cost: 120),
    ]
    if case .reserved(let reservation) = try await client.reserveAll(permits, for: .seconds(60)) {
        let answer = try await model.complete(prompt, maximumTokens: 4_000)
        try reservation.commit([answer.tokens, answer.cents])
        _ = try await client.chargeAll([
            .init("model-tokens", key: user, cost: answer.tokens), .init("cents", key: team, cost: answer.cents),
        ])
    }
    _ = try await client.chargeAll(permits)
}

private func customers(_ client: MillraceClient, user: String) async throws {
    try await client.setPlan("api", key: user, to: "trial", until: .after(.seconds(14 * 86_400)), then: "free")
    try await client.setPlan("api", key: user, to: "pro", startDay: 20, newWindow: true, idempotencyKey: "order-7")
    let returned = try await client.refund("api", key: user, cost: 5, idempotencyKey: "refund-7")
    try await client.grant("api", key: user, tokens: -30, lasting: true, idempotencyKey: "chargeback-7")
    try await client.setPlanEnd("api", key: user, until: .windowEnd, then: "free")
    try await client.setCap("api", key: user, to: 50_000)
    try await client.deleteKey("api", key: user)
    _ = returned
}

private func upgrading(_ client: MillraceClient, team: String, user: String) async throws {
    try await client.change([.plan("teams", key: team, to: "pro"), .plan("members", key: user, to: "pro")])
}

private func labelling(_ reservation: MillraceClient.Reservation, tokens: Int, model: String) throws {
    try reservation.commit([tokens], labels: ["model": model])
}

private struct Chunk { var tokensSoFar: Int }

private func undoing(_ client: MillraceClient, customer: User, job: User, forward: (User) async -> Bool) async throws {
    let decision = try await client.tryAcquire("api", key: customer.id)
    if decision.isAllowed, await !forward(job) { try await decision.undo() }
}

private func labels(_ client: MillraceClient, customer: User) async throws -> MillraceClient.Decision {
    let decision = try await client.tryAcquire("api", key: customer.id, labels: ["model": "large"])
    return decision
}

private func streaming(
    _ client: MillraceClient, team: String, stream: AsyncThrowingStream<Chunk, any Error>,
    send: (Chunk) async throws -> Void
) async throws {
    let result = try await client.reserve("llm", key: team, cost: 8_000)
    guard case .reserved(let reservation) = result else { throw TooManyRequests(retryAfter: nil) }
    defer { try? reservation.commit() }
    for try await chunk in stream {
        try await send(chunk)
        try reservation.progress(chunk.tokensSoFar)
    }
}
