import AdminAPI
import HTTPTypes
import HummingbirdCore
import LimiterCore
import NIOCore
import RuleFiles

/// Answers gubernator's HTTP calls, so that its users can move without changing their services.
///
/// Each request brings its own limit, like `CL.THROTTLE`. Both of gubernator's algorithms become a token bucket: the
/// limit comes back evenly during the duration.
struct GubernatorRoutes: Sendable {
    let acquirer: Acquirer
    let control: any NodeControl

    /// The maximum number of requests in one call.
    static let maximumRequests = 1_000
    /// The maximum length of a body, in bytes.
    static let maximumBytes = 1 << 20
    /// The maximum number of requests that wait for their owners, beyond the first few of each call. Each needs a task.
    static let maximumWaiting = 16_384

    /// The durations of calendar units by their numbers: a minute, an hour, a day, a week, a month and a year. A bucket
    /// has no calendar, so a month has 30 days and a year 365.
    private static let calendarSeconds: [Int64] = [60, 3_600, 86_400, 604_800, 2_592_000, 31_536_000]

    /// The answer to one of the requests.
    private enum Answer: Sendable {
        case decided(Decision, limit: Int64)
        case failed(String)
    }

    /// A valid request, with what is needed to decide it.
    private struct ResolvedRequest: Sendable {
        var bucket: RequestedBucket
        var key: [UInt8]
        var hits: Int64
        var limit: Int64
        /// Whether it takes what is left if it is over the limit.
        var drains: Bool
    }

    // MARK: Limits

    /// Answers `POST /v1/GetRateLimits`.
    func getRateLimits(_ body: ByteBuffer) async throws -> Response {
        let requests: [GubernatorRequest]
        do { requests = try GubernatorScanner.scan(body.readableBytesUInt8Span) } catch {
            throw GubernatorRoutes.problem(error)
        }
        guard let directory = acquirer.path.directory else { throw Acquirer.problem(.starting) }
        var answers: [Answer] = []
        var waiting: [(index: Int, resolved: ResolvedRequest)] = []
        let now = acquirer.path.clock()
        for request in requests {
            guard request.limit != 0 else {
                // With a limit of 0, no request may pass.
                answers.append(.decided(Decision(outcome: request.hits > 0 ? .limited : .allowed, limit: 0), limit: 0))
                continue
            }
            do {
                let resolved = try GubernatorRoutes.resolve(request, in: directory)
                if let decision = acquirer.path.decide(
                    resolved.bucket, cost: resolved.hits, drift: directory.drift, now: now),
                    decision.isAllowed || !resolved.drains
                {
                    answers.append(.decided(decision, limit: resolved.limit))
                    acquirer.path.tell(
                        decision, about: resolved.bucket, key: resolved.key, cost: resolved.hits, at: now)
                } else {
                    waiting.append((answers.count, resolved))
                    answers.append(.failed(""))
                }
            } catch { answers.append(.failed(error.description)) }
        }
        let wanted = max(0, waiting.count - AcquireBody.maximumPermits)
        let granted = acquirer.pending.reserve(wanted, of: GubernatorRoutes.maximumWaiting)
        defer { acquirer.pending.release(granted) }
        for (index, _) in waiting.suffix(wanted - granted) {
            answers[index] = .failed(Acquirer.problem(.overloaded).detail)
        }
        waiting.removeLast(wanted - granted)
        await withTaskGroup(of: (Int, Answer).self) { group in
            for (index, resolved) in waiting { group.addTask { (index, await ask(resolved)) } }
            for await (index, answer) in group { answers[index] = answer }
        }
        return GubernatorRoutes.response(answers)
    }

    /// Asks the owner of the key. Several requests for one key are decided in any order.
    private func ask(_ resolved: ResolvedRequest) async -> Answer {
        var decision = await decide(resolved, cost: resolved.hits)
        if resolved.drains, decision.outcome == .limited, decision.remaining > 0 {
            let drained = await decide(resolved, cost: decision.remaining)
            if drained.isAllowed { decision.remaining = drained.remaining }
        }
        guard decision.outcome == .unavailable else { return .decided(decision, limit: resolved.limit) }
        return .failed(Acquirer.problem(decision.cause).detail)
    }

    private func decide(_ resolved: ResolvedRequest, cost: Int64) async -> Decision {
        let question = Question(of: cost, from: resolved.bucket)
        let request = question.request(for: cost, from: resolved.bucket, key: resolved.key, maximumWait: 0, number: 0)
        return question.answer(await acquirer.pending.decide(request, by: acquirer.handler).0)
    }

    /// Finds the bucket of a request. Throws what gubernator would say in the answer's field `error`.
    private static func resolve(
        _ request: GubernatorRequest, in directory: RuleDirectory
    ) throws(LimitError) -> ResolvedRequest {
        if request.uniqueKey.isEmpty { throw LimitError("field 'unique_key' cannot be empty") }
        if request.name.isEmpty { throw LimitError("field 'namespace' cannot be empty") }
        if request.behavior.contains(.resetRemaining) {
            throw LimitError("RESET_REMAINING is not possible: a bucket is never refilled before its time")
        }
        // No text contains this byte, so no other name and key make the same bucket.
        let key = request.name + [0xFF] + request.uniqueKey
        guard key.count <= Rule.maximumKeyBytes else {
            throw LimitError("'name' and 'unique_key' may have at most \(Rule.maximumKeyBytes - 1) bytes together")
        }
        let limit = try Limit(
            tokens: request.limit, per: period(of: request), burst: request.burst > 0 ? request.burst : request.limit)
        return ResolvedRequest(
            bucket: directory.bucket(limit: limit, key: key.span.bytes), key: key, hits: request.hits,
            limit: request.limit, drains: request.behavior.contains(.drainOverLimit))
    }

    /// The duration of a request, in nanoseconds.
    private static func period(of request: GubernatorRequest) throws(LimitError) -> Int64 {
        if request.behavior.contains(.durationIsGregorian) {
            guard calendarSeconds.indices.contains(Int(clamping: request.duration)) else {
                throw LimitError(
                    "behavior DURATION_IS_GREGORIAN is set; but `duration` is not a valid gregorian interval")
            }
            return calendarSeconds[Int(request.duration)] * 1_000_000_000
        }
        let (period, overflow) = request.duration.multipliedReportingOverflow(by: 1_000_000)
        if overflow { throw LimitError("a duration of \(request.duration) ms is too long") }
        return period
    }

    private static func response(_ answers: [Answer]) -> Response {
        let now = HTTPDate.milliseconds
        var json = JSONText()
        json.object { json in
            json.name("responses")
            json.array(answers) { json, answer in
                json.object { json in
                    switch answer {
                    case .decided(let decision, let limit):
                        json.field("status", decision.isAllowed ? "UNDER_LIMIT" : "OVER_LIMIT")
                        json.field("limit", String(limit))
                        json.field("remaining", String(decision.remaining))
                        // Callers try again at this time.
                        let wait: Int64 = decision.hasNoRoom ? decision.retryAfter : decision.resetAfter
                        json.field("reset_time", String(now + DecisionAnswer.ceiling(wait, 1_000_000)))
                        json.field("error", "")
                        json.field("metadata", raw: decision.hasNoRoom ? #"{"noRoom":"true"}"# : "{}")
                    case .failed(let message):
                        // Gubernator says UNDER_LIMIT here, so callers that read only the status would pass.
                        json.field("status", "OVER_LIMIT")
                        json.field("limit", "0")
                        json.field("remaining", "0")
                        json.field("reset_time", "0")
                        json.field("error", message)
                        json.field("metadata", raw: "{}")
                    }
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
        let isTooLong = error.message.hasPrefix("Requests.RateLimits")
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
