import Logging
import MillraceBasics
import NIOCore
import Synchronization
import Testing

@testable import MillraceServer

struct ListeningAddressesTests {
    private struct NoAnswer: Error {}

    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    private func addresses(listen: Address? = nil) throws -> ListeningAddresses {
        var options = try NodeOptions(node: 1, members: Member.parse(list: "1=node-1:0"), dataFolder: "d")
        options.listen = listen
        return ListeningAddresses(options)
    }

    @Test func aNameThatFailsOrIsOutOfDateIsLookedUpAgain() async throws {
        let answers: Mutex<[String?]> = Mutex([nil, "192.0.2.1", "127.0.0.1"])
        let found: ListeningAddresses? = try await addresses().whenAvailable(within: .seconds(600), logger: logger) {
            guard let host: String = answers.withLock({ $0.removeFirst() }) else { throw NoAnswer() }
            return try SocketAddress(ipAddress: host, port: $0.port)
        }
        #expect(found?.peers == Address(host: "127.0.0.1", port: 0))
    }

    @Test func theFailureInTheEndIsTemporary() async {
        let failure: StartFailure? = await #expect(throws: StartFailure.self) {
            try await addresses().whenAvailable(within: .zero, logger: logger) { _ in throw NoAnswer() }
        }
        #expect(failure?.code.exitCode == 75 && failure?.description.contains("--listen") == true)
    }

    @Test func aNodeThatListensElsewhereNeedsNoNameServer() async throws {
        let listen = Address(host: "127.0.0.1", port: 0)
        let found: ListeningAddresses? = try await addresses(listen: listen)
            .whenAvailable(within: .zero, logger: logger) { _ in throw NoAnswer() }
        #expect(found?.peers == listen)
    }
}
