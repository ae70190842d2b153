import MillraceClient
import MillraceThrottled

// The snippets of the documentation, as a compiler sees them. None of it runs.

private typealias UserID = Int
private struct Email: Sendable {}
private struct User: Sendable {}
private struct Page: Sendable {}
private struct Partner { func call() async throws -> String { "" } }
private struct Directory: Sendable { func users(_ ids: [Int]) async throws -> [User] { ids.map { _ in User() } } }
private struct Cache { func stalePage(for page: Page) -> Page { page } }

private func render(_ page: Page) async throws -> Page { page }
private func send(_ email: Email) async throws {}

private func again(_ client: MillraceClient, _ partner: Partner, _ decision: MillraceClient.Decision) async throws {
    var generator = SystemRandomNumberGenerator()
    let pause = Backoff().delay(attempt: 2, retryAfter: decision.retryAfter, using: &generator)
    let budget = RetryBudget(ratio: 0.1)  // one retry for every ten first attempts
    let answer = try await retrying(budget: budget) { _ -> Attempt<String> in
        let decision = try await client.tryAcquire("partner-api", key: "global")
        guard decision.isAllowed else { return .again(after: decision.retryAfter) }
        return .done(try await partner.call())
    }
    _ = (pause, answer)
}

private func untilItPasses(_ client: MillraceClient, _ budget: RetryBudget) async throws {
    let decision = try await client.tryAcquire("partner-api", key: "global", retrying: Backoff(), budget: budget)
    _ = decision
}

private func instead(_ client: MillraceClient, _ cache: Cache, page: Page, user: String) async throws {
    let html = try await client.limited("renders", key: user) {
        try await render(page)
    } fallback: { decision in
        cache.stalePage(for: page)
    }
    _ = html
}

private func later(_ client: MillraceClient, _ email: Email) async throws {
    let later = ReplayQueue<Email>(capacity: 10_000, whenFull: .refuse)
    try later.put(email)
    for await email in later {
        _ = try await client.tryAcquire(
            "mail", key: "all", retrying: Backoff(), limits: .init(attempts: 1_000, time: .seconds(3600)))
        try await send(email)
    }
}

private func together(_ client: MillraceClient, _ directory: Directory, _ id: UserID) async throws {
    let batcher = Batcher<UserID, User>(maximumCount: 100, within: .milliseconds(5)) { ids in
        _ = try await client.acquire("directory", key: "all", within: .seconds(1))
        return try await directory.users(ids)  // one answer for each id, in the same order
    }
    let user = try await batcher.ask(id)
    _ = user
}

private struct File { var chunks: AsyncThrowingStream<[UInt8], any Error> }
private struct Response { func write(_ bytes: [UInt8]) async throws {} }

private func bandwidth(_ client: MillraceClient, _ file: File, _ response: Response, tenant: String) async throws {
    for try await chunk in file.chunks {
        try await client.pace("bandwidth", key: tenant, bytes: chunk.count)
        try await response.write(chunk)
    }
}
