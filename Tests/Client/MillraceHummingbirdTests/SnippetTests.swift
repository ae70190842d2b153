import HTTPTypes
import Hummingbird
import Logging
import MillraceClient
import MillraceHummingbird

// The snippets of the documentation, as a compiler sees them. None of it runs.

private func theMiddleware(_ client: MillraceClient) {
    let router = Router()
    router.group("api")
        .add(middleware: RateLimitMiddleware(client, rule: "api", key: .address(proxies: 1)))
        .get("quotes") { _, _ in "…" }
}

private func theService(logger: Logger, router: Router<BasicRequestContext>) async throws {
    let client = try MillraceClient(
        .init(nodes: .list([.hostname("10.0.0.1", port: 7201), .hostname("10.0.0.2", port: 7201)])), logger: logger)
    router.add(middleware: RateLimitMiddleware(client, rule: "api", key: .address(proxies: 1)))
    let app = Application(router: router, services: [client], logger: logger)
    try await app.runService()
}

private func plans(_ client: MillraceClient, router: Router<BasicRequestContext>) {
    let key = RateLimitMiddleware<BasicRequestContext>.Key.header(.init("x-user")!)
        .withPlan { request, _ in request.headers[.init("x-plan")!] }
    router.add(middleware: RateLimitMiddleware(client, rule: "api", key: key))
    router.add(middleware: RateLimitMiddleware(client, rule: "api", key: key).counting { $0.code < 500 })
}
