import Foundation
import MillraceGRPCMessages
import MillraceLimiterModel
import SwiftProtobuf
import Synchronization

/// The model's calls over gRPC, through curl. The rule `envoy.DOMAIN.KEY` is that of the domain's descriptor `KEY`.
final class GRPCInterface: ModelInterface {
    let name: String = "gRPC"
    private let ports: [Int]
    private let reservations = Mutex<[Int: String]>([:])

    private struct Failure: Error {
        var status: Int
        var fields: String
    }

    init(ports: [Int]) { self.ports = ports }

    /// A descriptor has no plan and no priority, and its own hits may count although another descriptor refuses.
    /// With no hits, it asks whether anything is left, which is not the model's look.
    func canMake(_ call: Model.Call) -> Bool {
        switch call {
        case .acquire(_, isCritical: false), .reserve(_, _, _, billsProgress: true):
            call.permits.count == 1 && call.permits[0].plan == nil && call.permits[0].cost > 0
        case .commit(let id, let actual): actual.count == 1 && reservations.withLock { $0[id] != nil }
        default: false
        }
    }

    func answer(to call: Model.Call, at node: Int) throws -> Model.Answer {
        if case .commit(let id, let actual) = call { return try commit(id, actual: actual[0], at: node) }
        let permit: Model.Permit = call.permits[0]
        let path: [String] = permit.rule.split(separator: ".").map(String.init)
        var descriptor = RateLimitDescriptor()
        descriptor.entries = [.with { ($0.key, $0.value) = (path[2], permit.key) }]
        guard case .reserve(let id, _, let life, _) = call else {
            descriptor.hitsAddend.value = UInt64(permit.cost)
            let request = RateLimitRequest.with { ($0.domain, $0.descriptors) = (path[1], [descriptor]) }
            let reply: RateLimitResponse = try send(
                request, to: "envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit", at: node)
            return reply.overallCode == .ok ? Model.Answer(.ok) : .bareRefusal
        }
        var request = ReserveRequest()
        (request.domain, request.descriptors, request.amount) = (path[1], [descriptor], UInt64(permit.cost))
        request.ttl.seconds = Int64(life)
        let reply: ReserveResponse = try send(request, to: "millrace.v1.Reservations/Reserve", at: node)
        guard reply.code == .ok else { return .bareRefusal }
        reservations.withLock { $0[id] = reply.reservationID }
        return Model.Answer(.ok)
    }

    private func commit(_ id: Int, actual: Int, at node: Int) throws -> Model.Answer {
        let (invalidArgument, notFound) = (3, 5)
        var request = CommitRequest()
        (request.reservationID, request.actualAmount) = (reservations.withLock { $0[id]! }, UInt64(actual))
        do {
            let reply: CommitResponse = try send(request, to: "millrace.v1.Reservations/Commit", at: node)
            var answer = Model.Answer(.ok)
            answer.settled = Model.Settled(returned: Int(reply.returned), isAfterFinalBill: reply.afterFinalBill)
            return answer
        } catch let failure as Failure where [invalidArgument, notFound].contains(failure.status) {
            return Model.Answer(failure.status == notFound ? .invalid : .neverPasses)
        }
    }

    private func send<Response: Message>(_ request: some Message, to method: String, at node: Int) throws -> Response {
        let folder = try TemporaryFolder()
        let bytes: [UInt8] = try request.serializedBytes()
        try Data([0, 0, 0, 0, UInt8(bytes.count)] + bytes).write(to: URL(fileURLWithPath: folder.file("request")))
        let result: Binary.Result = try Binary.run(
            program: Tool.path("curl"),
            [
                "-sS", "--http2-prior-knowledge", "--noproxy", "*", "-H", "content-type: application/grpc", "-D", "-",
                "--data-binary", "@" + folder.file("request"), "-o", folder.file("response"),
                "http://127.0.0.1:\(ports[node])/\(method)",
            ])
        guard let status = result.output.firstMatch(of: #/grpc-status: (\d+)/#).flatMap({ Int($0.1) }) else {
            throw HarnessError("\(result)")
        }
        guard status == 0 else { throw Failure(status: status, fields: result.output) }
        let framed = try Data(contentsOf: URL(fileURLWithPath: folder.file("response")))
        return try Response(serializedBytes: Array(framed.dropFirst(5)))
    }
}
