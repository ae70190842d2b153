import FrontendTestSupport
import Logging
import MillraceClusterState
import MillraceDescriptors
import MillraceGRPCFrontend
import MillraceGRPCMessages
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore
import ServiceLifecycle
import SwiftProtobuf
import Synchronization

/// A server with real sockets and a real runtime. It has the domain `web`.
struct TestServer: Sendable {
    static let domain = """
        domain: web
        counting: buckets
        descriptors:
          - key: user
            rate_limit: {unit: minute, requests_per_unit: 3}
          - key: user
            value: admin
            rate_limit: {unlimited: true}
          - key: path
            rate_limit: {unit: second, requests_per_unit: 10, name: paths}
          - key: special
            rate_limit: {unit: hour, requests_per_unit: 5, replaces: [{name: paths}]}
          - key: watched
            shadow_mode: true
            rate_limit: {unit: day, requests_per_unit: 1}
          - key: blocked
            rate_limit: {unit: week, requests_per_unit: 0}
          - key: quota
            quota_mode: true
            rate_limit: {unit: hour, requests_per_unit: 1}
          - key: other_quota
            quota_mode: true
            rate_limit: {unit: hour, requests_per_unit: 2}
        """

    let clock = ManualClock()
    let path: SharedAllowances
    let handler: TestRuntime
    let address: SocketAddress
    private let group: ServiceGroup
    private let running: Task<Void, any Error>

    private init(_ options: GRPCServer.Options, isFormed: Bool) async throws {
        path = SharedAllowances(capacity: 1000, shards: 4) { [clock] in clock.now }
        handler = TestRuntime(clock: clock, path: path)
        if isFormed { try TestServer.apply(TestServer.domain, to: handler) }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var options = options
        // On a busy machine, a test may pause for longer than the default.
        if options.grownIdleTime == GRPCServer.Options().grownIdleTime { options.grownIdleTime = options.idleTime }
        let server = GRPCServer(options, path: path, handler: handler, logger: logger)
        let group = ServiceGroup(configuration: .init(services: [.init(service: server)], logger: logger))
        running = Task { try await group.run() }
        self.group = group
        address = try SocketAddress(ipAddress: "127.0.0.1", port: try await server.listeningPort())
    }

    static func apply(_ text: String, to runtime: TestRuntime) throws {
        guard case .domain(let domain, let rules) = try RuleFile.contents(text, file: "test") else { return }
        try runtime.change([.putDomain(domain, rules: rules)])
    }

    /// For tests that decide nothing.
    static func apply(_ text: String, version: UInt64 = 1, to path: SharedAllowances) throws {
        guard case .domain(let domain, let rules) = try RuleFile.contents(text, file: "test") else { return }
        path.setDirectory(
            RuleDirectory(
                rules: rules.map { VersionedRule(rule: $0, version: version) }, hash: KeyedHash(secret: (1, 2)),
                drift: DriftBound(partsPerBillion: 500_000), index: DomainIndex([domain])))
    }

    /// Runs `body` with a server and a client.
    static func run(
        _ options: GRPCServer.Options = .init(port: 0), isFormed: Bool = true,
        _ body: (TestServer, TestClient) async throws -> Void
    ) async throws {
        let server = try await TestServer(options, isFormed: isFormed)
        do {
            let client = try await TestClient(server.address)
            try await body(server, client)
            await client.close()
        } catch {
            await server.stop()
            throw error
        }
        await server.stop()
    }

    /// Shuts the server down gracefully. Returns when all connections are closed.
    func stop() async {
        await group.triggerGracefulShutdown()
        try? await running.value
    }
}

extension RateLimitRequest {
    /// A request with descriptors such as `["user=1"]`. Entries of one descriptor are separated by commas.
    init(_ descriptors: [String], domain: String = "web", hits: UInt32 = 0) {
        self.init()
        self.domain = domain
        hitsAddend = hits
        self.descriptors = descriptors.map { text in
            var descriptor = RateLimitDescriptor()
            descriptor.entries = text.split(separator: ",").map { pair in
                var entry = RateLimitDescriptor.Entry()
                let parts = pair.split(separator: "=", maxSplits: 1)
                (entry.key, entry.value) = (String(parts[0]), parts.count > 1 ? String(parts[1]) : "")
                return entry
            }
            return descriptor
        }
    }

    var bytes: [UInt8] { get throws { try serializedBytes() } }
}

extension TestClient {
    /// Asks with these descriptors, and expects an answer.
    func ask(_ stream: Int, _ request: RateLimitRequest) async throws -> RateLimitResponse {
        let answer = try await call(stream, try request.bytes)
        guard answer.code == 0, let message = answer.messages.first else { throw Failed(answer: answer) }
        return try RateLimitResponse(serializedBytes: message)
    }

    struct Failed: Error { var answer: Answer }
}
