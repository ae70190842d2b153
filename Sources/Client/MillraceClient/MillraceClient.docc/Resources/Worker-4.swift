import Logging
import MillraceClient
import ServiceLifecycle

@main
struct Worker {
    static func main() async throws {
        let logger = Logger(label: "worker")
        let client = try MillraceClient(
            .init(nodes: .list([.hostname("127.0.0.1", port: 7201), .hostname("127.0.0.1", port: 7202)])),
            logger: logger)

        let calls = Calls(client: client)
        let group = ServiceGroup(
            services: [client, calls], gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
        try await group.run()
    }
}

struct Calls: Service {
    let client: MillraceClient

    func run() async throws {
        try await cancelWhenGracefulShutdown {
            for call in 1... {
                let decision = try await client.acquire("partner", key: "api-key-1", within: .seconds(10))
                guard decision.isAllowed else { continue }
                print("call \(call) after \(decision.waited)")
            }
        }
    }
}
