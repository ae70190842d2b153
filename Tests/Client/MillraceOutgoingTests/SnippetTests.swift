import HTTPTypes
import MillraceClient
import MillraceOutgoing

// The snippets of the documentation, as a compiler sees them. None of it runs.

private struct HTTP {
    func execute(_ request: HTTPRequest) async throws -> (HTTPResponse, String) { (HTTPResponse(status: .ok), "") }
}

private func calls(_ client: MillraceClient, _ http: HTTP, _ request: HTTPRequest) async throws {
    let partner = OutgoingLimiter(client, rule: "partner-api", key: .host, maximumWait: .seconds(5))
    let (response, body) = try await partner.send(request) { request in
        try await http.execute(request)  // any HTTP client that uses HTTPTypes
    }
    _ = (response, body)
}
