import HTTPTypes
import Hummingbird
import MillraceClient

/// Limits how many requests of a key are in progress.
struct SlotLimit: Sendable {
    /// The rules and keys whose slots the task holds. A middleware that is mounted twice must not wait for itself.
    @TaskLocal private static var held: [MillraceClient.Permit] = []

    let slots: any SlotTaking
    /// How long a request waits for a free slot.
    let maximumWait: Duration
    /// Whether a request passes without a slot while the cluster cannot decide.
    let failsOpen: Bool

    /// Handles the request while holding a slot of the permit's key.
    func work(
        on request: Request, under permit: MillraceClient.Permit, for client: String,
        _ body: () async throws -> Response
    ) async throws -> Response {
        let subject = MillraceClient.Permit(permit.rule, key: permit.key)
        if Self.held.contains(subject) { return try await body() }
        let slot: MillraceClient.HeldSlot
        do {
            slot = try await FailOpen.$isSet.withValue(failsOpen) {
                try await slots.takeSlot(permit.rule, key: permit.key, client: client, within: maximumWait)
            }
        } catch {
            let code: MillraceClientError.Code? = (error as? MillraceClientError)?.code
            let isUnavailable: Bool = code == .notAvailable || code == .notConnected
            let isFlood: Bool = error as? MillraceClientError == .tooManySlotRequests
            if isUnavailable, failsOpen, !isFlood { return try await body() }
            Admission.undoAll(of: request)
            if code == .noFreeSlot { return LimitedResponse.tooManyInProgress(permit.rule) }
            if isUnavailable { return LimitedResponse.unavailable(permit.rule) }
            if code == .invalidKey { return LimitedResponse.invalidKey() }
            throw error
        }
        do {
            return try await Self.$held.withValue(Self.held + [subject]) { try await Self.work(with: slot, body) }
        } catch let error as MillraceClientError where error.code == .slotLost {
            return LimitedResponse.unavailable(permit.rule)
        }
    }

    private static func work(with slot: MillraceClient.HeldSlot, _ body: () async throws -> Response) async throws
        -> Response
    {
        var isStreamed: Bool = false
        defer { if !isStreamed { slot.end() } }
        var response: Response = try await slot.watch(body)
        isStreamed = response.body.contentLength == nil
        if isStreamed {
            // If this body is never written, the slot is released with its last reference.
            let stream: ResponseBody = response.body
            response.body = ResponseBody { writer in
                try await slot.work { [writer] in try await stream.write(writer) }
            }
        }
        return response
    }
}
