import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceSlots
import NIOCore

/// Takes, renews and gives back slots.
struct SlotRoutes: Sendable {
    let handler: any SlotHandler

    /// The maximum for `waitMs`, in milliseconds. Longer times are shortened to this.
    static let maximumWaitMs = Rule.maximumDelay / 1_000_000

    /// Answers `POST /v1/slots`. While the caller waits for a slot, it may disconnect.
    func take(_ body: ByteBuffer, for caller: Caller, client channel: any Channel) async throws -> Response {
        let fields: SlotBody
        do { fields = try SlotBody.scan(body.readableBytesUInt8Span) } catch {
            throw Problem.malformed(
                "body, byte \(error.offset): \(error.message)",
                remedy: "send JSON such as {\"rule\":\"render\",\"key\":\"gpu\",\"waitMs\":5000}")
        }
        try caller.need(.decide(prefix: fields.rule))
        guard (1...Rule.maximumKeyBytes).contains(fields.key.count) else {
            throw Problem.malformed(
                "the key is \(fields.key.count) bytes long", remedy: "use a key of 1 to \(Rule.maximumKeyBytes) bytes")
        }
        guard fields.client.utf8.count <= Concurrency.maximumClientBytes else {
            throw Problem.malformed(
                "the client's name has \(fields.client.utf8.count) bytes",
                remedy: "use a name of at most \(Concurrency.maximumClientBytes) bytes")
        }
        var generator = SystemRandomNumberGenerator()
        let id = SlotID(from: &generator)
        let wait = min(max(0, fields.waitMs), SlotRoutes.maximumWaitMs) * 1_000_000
        let request = SlotRequest.take(id, rule: fields.rule, key: fields.key, client: fields.client, wait: wait)
        let answer = await withTaskCancellationHandler {
            await withCheckedContinuation { [handler] continuation in
                handler.submit(request) { continuation.resume(returning: $0) }
                // Only what was submitted can be withdrawn.
                if Task.isCancelled { handler.withdraw(id) }
                InboundCloseWatcher.set(channel) { handler.withdraw(id) }
            }
        } onCancel: {
            handler.withdraw(id)
        }
        InboundCloseWatcher.set(channel, nil)
        if case .granted(_, _, _, let kept) = answer, !channel.isActive {
            // The caller has disconnected and will never learn of this slot.
            handler.submit(.giveBack(kept ?? id)) { _ in }
            throw CancellationError()
        }
        return try response(answer, to: id, rule: fields.rule)
    }

    /// Answers `PUT /v1/slots/{id}`.
    func renew(_ text: String) async throws -> Response {
        guard let id = SlotID(text) else { throw SlotRoutes.unknown(text) }
        return try response(await ask(.renew(id)), to: id, rule: "")
    }

    /// Answers `DELETE /v1/slots/{id}`.
    func giveBack(_ text: String) async throws -> Response {
        guard let id = SlotID(text) else { throw SlotRoutes.unknown(text) }
        return try response(await ask(.giveBack(id)), to: id, rule: "")
    }

    private func ask(_ request: SlotRequest) async -> SlotAnswer {
        await withCheckedContinuation { continuation in
            handler.submit(request) { continuation.resume(returning: $0) }
        }
    }

    private func response(_ answer: SlotAnswer, to id: SlotID, rule: String) throws(Problem) -> Response {
        var json = JSONText()
        switch answer {
        case .granted(let slot, let generation, let lease, let kept):
            json.object { json in
                json.field("id", (kept ?? id).description)
                json.field("slot", slot)
                json.field("generation", generation)
                json.field("leaseMs", lease / 1_000_000)
            }
        case .givenBack: json.object { $0.field("givenBack", true) }
        case .refused(let refusal): throw SlotRoutes.problem(refusal, rule: rule)
        case .unknown: throw SlotRoutes.unknown(id.description)
        case .unavailable(.timeout):
            throw .unavailable("no majority of the nodes answered in time", remedy: "try again, or ask another node")
        case .unavailable(let cause): throw Acquirer.problem(cause)
        }
        return AdminRoutes.ok(json)
    }

    private static func problem(_ refusal: SlotRefusal, rule: String) -> Problem {
        switch refusal {
        case .full, .forgotten:
            Problem(
                status: .tooManyRequests, name: "no-free-slot", title: "All slots are taken",
                detail: "the rule '\(rule)' has reached its concurrency limit",
                remedy: "try again later, or wait with 'waitMs'")
        case .noSlots:
            Problem(
                status: .notFound, name: "unknown-rule", title: "There is no such rule with slots",
                detail: "'\(rule.prefix(80))' is not a rule, or does not limit how many requests are in progress",
                remedy: "give the rule a field 'concurrency', or POST to \(Route.acquire.rawValue)")
        case .tooMany:
            .unavailable(
                "\(SlotTable.maximumClaims) callers have a slot or wait for one",
                remedy: "try again when some have given theirs back")
        }
    }

    private static func unknown(_ id: String) -> Problem {
        Problem(
            status: .notFound, name: "no-slot", title: "The caller has no such slot",
            detail: "'\(id.prefix(40))' was given back, its lease is over, or its rule has fewer slots now",
            remedy: "stop the work that needed it, and POST to \(Route.slots.rawValue) for another one")
    }
}
