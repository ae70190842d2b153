import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceGRPCMessages
import MillraceServer
import NIOCore
import SwiftProtobuf

extension Bench {
    /// Envoy's rate limit service compared with a server that returns a constant.
    struct GRPC: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "grpc",
            abstract: "ShouldRateLimit against a bare HTTP/2 server answering a constant.",
            discussion:
                "There are 4 connections with 16 calls at a time on each: first h2load's with one descriptor (apt install "
                + "nghttp2-client), and then our own with 100,000 random ones.")

        @Option(help: "Seconds for each measurement; at most 60.")
        var seconds = 5

        @Option(help: "Rounds, of which the median counts.")
        var rounds = 3

        func validate() throws {
            guard (1...60).contains(seconds), (1...100).contains(rounds) else {
                throw ValidationError("seconds from 1 to 60, rounds from 1 to 100")
            }
        }

        func run() async throws {
            try await withExitCodes {
                let rules = """
                    domain: bench
                    counting: buckets
                    descriptors:
                      - key: user
                        rate_limit: {unit: second, requests_per_unit: 10000000}
                    """
                let cluster = try await BenchCluster.start(rules: rules)
                let constant = ConstantHTTP2Server(group: cluster.group, answer: try GRPC.answer)
                let ports = [cluster.grpcPorts[0], try await constant.start()]
                let load = try H2Load(message: try GRPC.request("user", "hot"), seconds: seconds)
                var results: [[H2Load.Result]] = [[], []]
                for round in 0..<rounds {
                    tell("ShouldRateLimit", round: round, of: rounds)
                    for (i, port) in ports.enumerated() { results[i].append(try await load.run(port: port)) }
                }
                let rates = results.map { median($0.map(\.perSecond)) }
                let slowest = results.map { median($0.map(\.p99)) }
                row(
                    "ShouldRateLimit, one descriptor", perSecond(rates[0]), "constant \(perSecond(rates[1]))",
                    ratio: rates[0] / rates[1], target: "0.7x")
                let random = try await measureRandom(ports, group: cluster.group)
                row(
                    "the same, 100,000 random ones", perSecond(random[0]), "constant \(perSecond(random[1]))",
                    ratio: random[0] / random[1], target: "none")
                say(String(format: "  99 %% of the calls took at most %.2f ms, and %.2f ms", slowest[0], slowest[1]))
                await constant.stop()
                await cluster.stop()
            }
        }

        /// The calls per second that each server answers when nearly every call is for a different user.
        private func measureRandom(_ ports: [Int], group: any EventLoopGroup) async throws -> [Double] {
            let connections: Int = 4
            let calls: GRPCLoad = try GRPC.load(of: "user", keys: 100_000, connections: connections)
            var results: [[Double]] = [[], []]
            for _ in 0..<rounds {
                for (i, port) in ports.enumerated() {
                    let load = LoadGenerator(
                        port: port, connections: connections, pipeline: 16, framing: .grpc, request: calls.call)
                    let result = try await load.run(seconds: Double(seconds), group: group)
                    if result.errors > 0 { throw StartFailure(.failed, "\(result.errors) calls got no answer") }
                    results[i].append(result.perSecond)
                }
            }
            return results.map(median)
        }

        /// Calls in the domain `bench`, whose one entry has this key and a random value.
        static func load(of key: String, keys: Int, connections: Int) throws -> GRPCLoad {
            let blank: String = "######"
            let message: [UInt8] = try request(key, blank)
            let place: Range<Int> = message.firstRange(of: blank.utf8)!
            return GRPCLoad(
                message: (Array(message[..<place.lowerBound]), Array(message[place.upperBound...])), keys: keys,
                connections: connections)
        }

        private static func request(_ key: String, _ value: String) throws -> [UInt8] {
            var (request, descriptor, entry) = (RateLimitRequest(), RateLimitDescriptor(), RateLimitDescriptor.Entry())
            (entry.key, entry.value) = (key, value)
            descriptor.entries = [entry]
            (request.domain, request.descriptors) = ("bench", [descriptor])
            return try request.serializedBytes()
        }

        /// The reference's response, which has the same length as the real one.
        private static var answer: [UInt8] {
            get throws {
                var (response, status) = (RateLimitResponse(), RateLimitResponse.DescriptorStatus())
                status.code = .ok
                status.currentLimit.requestsPerUnit = 10_000_000
                status.currentLimit.unit = .second
                status.limitRemaining = 9_999_999
                status.durationUntilReset.seconds = 1
                (response.overallCode, response.statuses) = (.ok, [status])
                return try response.serializedBytes()
            }
        }
    }
}
