import MillraceLimiterCore
import MillraceSlots
import Tracing

/// The tracing span around one request to the cluster, for the tracer that the application has chosen.
///
/// Decisions from allowances have none, because a span would take longer than the decision. Keys are left out, because
/// they often name people.
struct ClientSpan {
    private let span: any Tracing.Span

    /// Begins the span of a request for tokens. Of several permits, it names the first.
    init(_ request: PendingRequest, rule: @autoclosure () -> String?) {
        let cost: Int64 = request.joint?.permits.first?.cost ?? request.cost
        let isPeek: Bool = cost == 0 && request.joint == nil
        let isCharge: Bool = request.purpose == .charge || request.joint?.kind == .charge
        let name = isCharge ? "millrace.charge" : isPeek ? "millrace.peek" : "millrace.acquire"
        span = startSpan(name, ofKind: .client)
        guard span.isRecording else { return }
        span.attributes["millrace.rule"] = rule()
        span.attributes["millrace.cost"] = cost
    }

    /// Begins the span of a request for a slot.
    init(slotOf rule: String) {
        span = startSpan("millrace.slot", ofKind: .client)
        if span.isRecording { span.attributes["millrace.rule"] = rule }
    }

    /// Begins the span of a request about a key's state.
    init(_ request: KeyRequest) {
        span = startSpan(request.isReadOnly ? "millrace.key.show" : "millrace.key.change", ofKind: .client)
        if span.isRecording { span.attributes["millrace.rule"] = request.rule }
    }

    /// Runs `body`, and ends the span if it throws.
    func endingIfThrown<Result>(_ body: () async throws -> Result) async rethrows -> Result {
        do { return try await body() } catch {
            span.recordError(error)
            span.setStatus(SpanStatus(code: .error))
            span.end()
            throw error
        }
    }

    func end() { span.end() }

    func end(_ decision: Decision) {
        if let plan: String = decision.account?.plan { span.attributes["millrace.plan"] = plan }
        if decision.account?.blockedUntil != nil { span.attributes["millrace.blocked"] = true }
        if decision.isIsolated { span.attributes["millrace.isolated"] = true }
        if decision.hasNoRoom { span.attributes["millrace.no_room"] = true }
        if let cause = decision.cause { return end(undecided: cause) }
        end(outcome: decision.isShadowed ? "shadowed" : decision.isAllowed ? "allowed" : "limited")
    }

    func end(_ answer: SlotAnswer) {
        switch answer {
        case .granted: end(outcome: "allowed")
        case .refused, .givenBack, .unknown: end(outcome: "limited")
        case .unavailable(let cause): end(undecided: cause)
        }
    }

    /// A refusal is an answer. Only the lack of one is an error.
    private func end(undecided cause: Decision.Cause) {
        if span.isRecording { span.setStatus(SpanStatus(code: .error, message: "\(cause)")) }
        end(outcome: "unavailable")
    }

    private func end(outcome: String) {
        if span.isRecording { span.attributes["millrace.outcome"] = outcome }
        span.end()
    }
}
