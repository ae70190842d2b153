// A web service that limits its users: docs/guides/client.md walks through it.
//
//     swift run -c release millrace dev --rules docs/examples/limited-service/rules.yaml
//     swift run -c release limited-service
//     curl -i 127.0.0.1:8000/quotes -H 'x-user: ann'

import Foundation
import Hummingbird
import Logging
import MillraceClient
import MillraceHummingbird
import NIOCore
import ServiceLifecycle

/// A context that knows the caller's address.
struct Caller: RemoteAddressRequestContext {
    var coreContext: CoreRequestContextStorage
    let remoteAddress: SocketAddress?

    init(source: ApplicationRequestContextSource) {
        coreContext = .init(source: source)
        remoteAddress = source.channel.remoteAddress
    }
}

@main
struct LimitedService {
    static func main() async throws {
        let logger = Logger(label: "limited-service")

        // One client serves the whole process. It needs to reach only one of these nodes.
        let environment = ProcessInfo.processInfo.environment
        let nodes = environment["MILLRACE_NODES"] ?? "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203"
        var configuration = MillraceClient.Configuration(nodes: .list(nodes.split(separator: ",").map(String.init)))
        configuration.token = environment["MILLRACE_TOKEN"]
        let client = try MillraceClient(configuration, logger: logger)

        let router = Router(context: Caller.self)
        // A flood from one address is stopped first, whichever user it names. No proxy is in front of us.
        router.add(middleware: RateLimitMiddleware(client, rule: "address", key: .address(proxies: 0)))
        // Each user has a bucket under the rule "api". Behind a login, take the user from the context instead.
        let byUser: RateLimitMiddleware<Caller>.Key = .header(.init("x-user")!).orAddress(proxies: 0)
        router.group("quotes")
            .add(middleware: RateLimitMiddleware(client, rule: "api", key: byUser))
            .get { _, _ in "The limit is kept by all instances together.\n" }

        // A costly route needs tokens under two rules, all or none.
        let report = RateLimitMiddleware<Caller>(client, proxies: 0) { request, context in
            let (user, tenant) = (request.headers[.init("x-user")!], try context.parameters.require("tenant"))
            return [.init("api", key: user ?? "", cost: 5), .init("reports", key: tenant)]
        }
        router.group("reports/:tenant").add(middleware: report).get { _, context in
            "A report for \(try context.parameters.require("tenant")).\n"
        }

        let port = environment["PORT"].flatMap { Int($0) } ?? 8000
        let app = Application(
            router: router, configuration: .init(address: .hostname("127.0.0.1", port: port)),
            // The client starts before the server and stops after it, so it reports the last usage.
            services: [client], logger: logger)
        try await app.runService()
    }
}
