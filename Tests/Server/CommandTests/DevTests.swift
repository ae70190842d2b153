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
        var ports = DevPorts(offset: 10)
        let failure = #expect(throws: StartFailure.self) { try ports.take(usually: address.port - 10) }
        #expect(
            failure?.description == "cannot listen on \(address): another process listens there: stop it, or move all "
                + "ports, for example with --port-offset=20")
    }

    @Test func aFreePortIsKeptForItsServerAndTakesNoConnectionBefore() async throws {
        var ports = DevPorts(offset: nil)
        defer { withExtendedLifetime(ports) {} }
        // Among so many, the system would repeat a port that is not kept.
        let taken: [Int] = try (0..<300).map { _ in try ports.take(usually: 8_081).port }
        #expect(Set(taken).count == taken.count)
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: taken[0])
        let early = try? await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(to: address).get()
        #expect(early == nil)
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1).bind(to: address).get()
        try await listener.close().get()
    }

    @Test func freePortsTakeNoOffset() {
        #expect(throws: (any Error).self) { try Dev.parse(["--free-ports", "--port-offset", "10"]) }
    }
}
