import MillraceGRPCFrontend
import MillraceGRPCMessages
import NIOCore
import NIOHTTP2
import SwiftProtobuf
import Synchronization
import TestSupport
import Testing

/// What load balancers and tools ask.
@Suite(.inRealTime) struct ToolTests {
    func status(_ message: [UInt8]?) throws -> HealthCheckResponse.ServingStatus {
        try HealthCheckResponse(serializedBytes: try #require(message)).status
    }

    func question(_ service: String) throws -> [UInt8] {
        var request = HealthCheckRequest()
        request.service = service
        return try request.serializedBytes()
    }

    @Test func healthFollowsTheNode() async throws {
        let isReady = Mutex(false)
        try await TestServer.run(.init(port: 0, isReady: { isReady.withLock { $0 } })) { (_, client) async throws in
            let (check, watch) = ("/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch")
            #expect(try status(try await client.call(1, try question(""), to: check).messages.first) == .notServing)
            #expect(try await client.call(3, try question("unknown"), to: check).code == 5)
            client.send(5, .headers(.init(headers: TestClient.head(watch))))
            client.send(5, TestClient.framed(try question("envoy.service.ratelimit.v3.RateLimitService")))
            #expect(try status(try await client.answer(5) { $0.messages.count == 1 }.messages.last) == .notServing)
            isReady.withLock { $0 = true }
            #expect(try status(try await client.answer(5) { $0.messages.count == 2 }.messages.last) == .serving)
            #expect(try status(try await client.call(7, try question(""), to: check).messages.first) == .serving)
            let named = try await client.call(9, try question("ratelimit"), to: check)
            #expect(try status(named.messages.first) == .serving)
        }
    }

    @Test(arguments: ["v1", "v1alpha"]) func reflectionDescribesAllServices(version: String) async throws {
        try await TestServer.run { (_, client) async throws in
            client.send(
                1,
                .headers(
                    .init(headers: TestClient.head("/grpc.reflection.\(version).ServerReflection/ServerReflectionInfo"))
                ))
            var count = 0
            func ask(_ request: ServerReflectionRequest.OneOf_MessageRequest) async throws -> ServerReflectionResponse {
                var message = ServerReflectionRequest()
                message.messageRequest = request
                client.send(1, TestClient.framed(try message.serializedBytes()), isLast: false)
                count += 1
                let answer = try await client.answer(1) { [count] in $0.messages.count == count }
                return try ServerReflectionResponse(serializedBytes: answer.messages[count - 1])
            }
            let services = try await ask(.listServices("")).listServicesResponse.service.map(\.name)
            #expect(services.contains("envoy.service.ratelimit.v3.RateLimitService") && services.count >= 3)
            #expect(services.contains("pb.gubernator.V1"))
            let method = try await ask(.fileContainingSymbol("pb.gubernator.V1.GetRateLimits"))
            #expect(method.fileDescriptorResponse.fileDescriptorProto.count == 1)
            var files = ["envoy.service.ratelimit.v3.RateLimitResponse.DescriptorStatus.code"]
            var known: Set<String> = []
            while let next = files.popLast() {
                let isFirst = known.isEmpty
                let answer = try await ask(isFirst ? .fileContainingSymbol(next) : .fileByFilename(next))
                let data = try #require(answer.fileDescriptorResponse.fileDescriptorProto.first, "\(next)")
                let file = try Google_Protobuf_FileDescriptorProto(serializedBytes: data)
                if known.insert(file.name).inserted { files += file.dependency }
            }
            #expect(known.count == 5 && known.contains("google/protobuf/duration.proto"))
            #expect(try await ask(.fileContainingSymbol("envoy.nothing")).errorResponse.errorCode == 5)
            client.send(1, .data(.init(data: .byteBuffer(.init()), endStream: true)))
            #expect(try await client.answer(1).code == 0)
        }
    }
}
