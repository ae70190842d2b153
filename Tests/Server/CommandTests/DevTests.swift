import ArgumentParser
import MillraceBasics
import MillraceServer
import NIOCore
import NIOPosix
import Testing

@testable import millrace

/// The ports of `millrace dev`.
@Suite struct DevTests {
    @Test func theOffsetIsInTheHelpAndKeepsAllPortsValid() throws {
        #expect(Dev.helpMessage().contains("--port-offset"))
        for offset in [-6_380, 56_450] { #expect(try Dev.parse(["--port-offset=\(offset)"]).portOffset == offset) }
        for offset in [-6_381, 56_451, Int.max] {
            #expect(throws: (any Error).self) { try Dev.parse(["--port-offset=\(offset)"]) }
        }
    }

    @Test func aTakenPortsErrorNamesTheOffset() async throws {
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let address = Address(host: "127.0.0.1", port: try #require(listener.localAddress?.port))
        let dev: Dev = try Dev.parse(["--port-offset", "10"])
        let failure = await #expect(throws: StartFailure.self) { try await dev.checkPorts([address]) }
        #expect(
            failure?.description == "cannot listen on \(address): another process listens there: stop it, or move all "
                + "ports, for example with --port-offset=20")
    }
}
