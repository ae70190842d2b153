import HTTPTypes
import MillraceClient
import MillraceOutgoing
import Synchronization
import Testing

/// Calls to somebody else's service, with a stand-in for the cluster.
struct OutgoingLimiterTests {
    private final class StandIn: RateLimiting, SlotTaking {
        func takeSlot(
            _ rule: String, key: String, client: String, within time: Duration
        ) async throws -> MillraceClient.HeldSlot {
            if time == .zero { throw MillraceClientError(.noFreeSlot, "all slots are taken") }
            asked.withLock { $0.append("slot of \(key) for \(client)") }
            return MillraceClient.HeldSlot(MillraceClient.Slot(number: 0, generation: 1))
        }

        let asked = Mutex<[String]>([])
        let answer: MillraceClient.Decision

        init(_ answer: MillraceClient.Decision) { self.answer = answer }

        func tryAcquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority
        ) async throws -> MillraceClient.Decision { answer }

        func acquire(
            _ rule: String, key: String, cost: Int, priority: MillraceClient.Priority, within time: Duration
        ) async throws -> MillraceClient.Decision {
            asked.withLock { $0.append("\(rule) \(key) \(cost)") }
            return answer
        }
    }

    private let request = HTTPRequest(method: .get, scheme: "https", authority: "partner.example", path: "/")

    @Test func anAdmittedCallIsMade() async throws {
        let limiter = StandIn(.allowed(by: "partner", limit: 10, remaining: 9))
        let outgoing = OutgoingLimiter(limiter, rule: "partner", key: .host)
        let (response, body) = try await outgoing.send(request, cost: 3) { _ in (HTTPResponse(status: .ok), "hello") }
        #expect(response.status == .ok && body == "hello")
        #expect(limiter.asked.withLock { $0 } == ["partner partner.example 3"])
    }

    @Test func aCallTakesASlot() async throws {
        let limiter = StandIn(.allowed(by: "partner", limit: 10, remaining: 9))
        let outgoing = OutgoingLimiter(limiter, rule: "partner", key: .host.withClient { $0.path }, takingSlots: true)
        _ = try await outgoing.send(request) { _ in (HTTPResponse(status: .ok), "hello") }
        #expect(limiter.asked.withLock { $0 } == ["slot of partner.example for /", "partner partner.example 1"])
        let impatient = OutgoingLimiter(limiter, rule: "partner", key: .host, maximumWait: .zero, takingSlots: true)
        let error = await #expect(throws: OutgoingLimiter.Refused.self) {
            _ = try await impatient.send(request) { _ in (HTTPResponse(status: .ok), "hello") }
        }
        #expect(error?.decision == nil && error?.retryAfter == nil)
        #expect(limiter.asked.withLock { $0.count } == 2, "a call without a slot takes no tokens")
    }

    @Test func aRefusedCallIsNotMade() async throws {
        let limiter = StandIn(.limited(by: "partner", limit: 10, retryAfter: .seconds(2)))
        let outgoing = OutgoingLimiter(limiter, rule: "partner", key: .shared("k"))
        do {
            _ = try await outgoing.send(request) { _ -> (HTTPResponse, Int) in
                Issue.record("the call was made")
                return (HTTPResponse(status: .ok), 0)
            }
        } catch { #expect((error as? OutgoingLimiter.Refused)?.retryAfter == .seconds(2)) }
    }

    @Test func theServicesOwnRetryAfterIsRespected() async throws {
        let limiter = StandIn(.allowed(by: "partner", limit: 10, remaining: 9))
        let outgoing = OutgoingLimiter(limiter, rule: "partner", key: .host, maximumWait: .seconds(1))
        func call(_ status: HTTPResponse.Status, _ after: String?) async throws {
            _ = try await outgoing.send(request) { _ in
                var response = HTTPResponse(status: status)
                if let after { response.headerFields[.retryAfter] = after }
                return (response, ())
            }
        }
        // Without `Retry-After` there is no pause.
        try await call(.tooManyRequests, nil)
        try await call(.tooManyRequests, "600")
        let asked = limiter.asked.withLock { $0.count }
        do {
            try await call(.ok, nil)
            Issue.record("the call was made")
        } catch {
            let refused = try #require(error as? OutgoingLimiter.Refused)
            #expect(refused.decision == nil && refused.retryAfter! > .seconds(500))
        }
        // The call was not charged.
        #expect(limiter.asked.withLock { $0.count } == asked)
    }
}
