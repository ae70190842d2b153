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

        let group = ServiceGroup(services: [client], gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
        try await group.run()
    }
}
