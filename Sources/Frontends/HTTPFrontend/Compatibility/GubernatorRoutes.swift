import HTTPTypes
import HummingbirdCore
import MillraceAdminAPI
import MillraceConnections
import MillraceGubernator
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Answers gubernator's HTTP calls, so that its users can move without changing their services.
struct GubernatorRoutes: Sendable {
    private let service: GubernatorService
    private let control: any NodeControl

    /// The maximum number of requests in one call.
    static let maximumRequests: Int = GubernatorService.maximumRequests
    /// The maximum length of a body, in bytes.
    static let maximumBytes: Int = GubernatorService.maximumBytes

    init(acquirer: Acquirer, control: any NodeControl) {
        service = GubernatorService(path: acquirer.path, handler: acquirer.handler)
        self.control = control
    }

    // MARK: Limits

    /// Answers `POST /v1/GetRateLimits`.
    func getRateLimits(_ body: ByteBuffer, rejections: RejectionCounter) async throws -> Response {
        let requests: [GubernatorRequest]
        do { requests = try GubernatorScanner.scan(body.readableBytesUInt8Span) } catch {
            throw GubernatorRoutes.problem(error)
        }
        guard let answers = await service.answers(to: requests) else { throw Acquirer.problem(.starting) }
        for answer in answers where answer.isInvalid { rejections.note(.invalidInput, answer.error) }
        var json = JSONText()
        json.object { json in
            json.name("responses")
            json.array(answers) { json, answer in
                json.object { json in
                    json.field("status", answer.isOverLimit ? "OVER_LIMIT" : "UNDER_LIMIT")
                    json.field("limit", String(answer.limit))
                    json.field("remaining", String(answer.remaining))
                    json.field("reset_time", String(answer.resetTime))
                    json.field("error", answer.error)
                    json.field("metadata", raw: answer.hasNoRoom ? #"{"noRoom":"true"}"# : "{}")
                }
            }
        }
        return AdminRoutes.ok(json)
    }

    /// A malformed body: also with the members that gubernator's own errors have.
    private static func problem(_ error: ScanError) -> Problem {
        var problem = Problem.malformed(
            "body, byte \(error.offset): \(error.message)",
            remedy: "send JSON such as {\"requests\":[{\"name\":\"api\",\"uniqueKey\":\"user:42\",\"hits\":\"1\","
                + "\"limit\":\"10\",\"duration\":\"1000\"}]}")
        let isTooLong = error.message == GubernatorService.tooManyRequests
        problem.members = [("code", isTooLong ? "11" : "3"), ("message", RuleFile.quoted(error.message))]
        return problem
    }

    // MARK: Health

    /// Answers `GET /v1/HealthCheck`.
    func healthCheck() async -> Response {
        let peers = await control.members().members.count
        let readiness = control.isReady
        var json = JSONText()
        json.object { json in
            if case .notReady(let reason) = readiness {
                json.field("status", "unhealthy")
                json.field("message", reason)
                // gRPC's UNAVAILABLE, as in gubernator's errors.
                json.field("code", raw: "14")
            } else {
                json.field("status", "healthy")
                json.field("message", "")
            }
            json.field("peer_count", peers)
            // The call needs no token, so it tells no addresses.
            json.field("advertise_address", "")
            json.field("local_peers", raw: "[]")
            json.field("region_peers", raw: "[]")
        }
        var response = AdminRoutes.ok(json)
        if readiness != .ready { response.status = .serviceUnavailable }
        return response
    }

    /// Answers `GET /v1/LiveCheck`.
    func liveCheck() -> Response {
        var json = JSONText()
        json.object { _ in }
        return AdminRoutes.ok(json)
    }
}
