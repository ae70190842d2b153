import Foundation
import Logging
import MillraceClient
import MillraceLimiterModel
import Synchronization

/// The model's calls through an embedded client, which chooses its node. Do not call it from a task, since it blocks.
final class ClientInterface: ModelInterface {
    let name: String = "the Swift client"
    private let client: MillraceClient
    private let running: Task<Void, any Error>
    private let reservations = Mutex<[Int: MillraceClient.Reservation]>([:])

    init(ports: [Int]) throws {
        var logger = Logger(label: "model")
        logger.logLevel = .error
        let nodes: [String] = ports.map { "127.0.0.1:\($0)" }
        let client = try MillraceClient(MillraceClient.Configuration(nodes: .list(nodes)), logger: logger)
        (self.client, running) = (client, Task { try await client.run() })
    }

    deinit { running.cancel() }

    func canMake(_ call: Model.Call) -> Bool {
        switch call {
        case .key(_, _, _, .startDay), .key(_, _, _, .timeZone), .key(_, _, _, .quota), .key(_, _, _, .used),
            .key(_, _, _, .startMonth):
            false
        case .key(_, _, _, .setCredits), .key(_, _, _, .all), .key(_, _, _, .until(.longAgo, _, _)): false
        // Its other results do not say whether they are replays.
        case .once(_, .acquire(_, isCritical: false), attempt: nil), .key(_, _, _, .credit): true
        case .acquire, .reserve, .charge, .key(_, _, nil, _), .key(_, _, _, .look), .key(_, _, _, .grant): true
        case .key(_, _, _, .refund), .key(_, _, _, .until): true
        // It keeps a list of the wrong length from the cluster.
        case .commit(let id, let actual):
            reservations.withLock { $0[id].map { [1, $0.costs.count].contains(actual.count) } ?? false }
        default: false
        }
    }

    func answer(to call: Model.Call, at node: Int) throws -> Model.Answer {
        let result = Awaited<Model.Answer>()
        Task { do { result.set(.success(try await make(call))) } catch { result.set(.failure(error)) } }
        do { return try result.get() } catch let error as MillraceClientError {
            switch error.code {
            case .costAboveBurst, .idempotencyKeyReused, .actualAboveReserved: return Model.Answer(.neverPasses)
            case .unknownRule, .unknownPlan, .refused, .alreadySettled, .reservationExpired:
                return Model.Answer(.invalid)
            default: throw error
            }
        }
    }

    private func make(_ call: Model.Call) async throws -> Model.Answer {
        let all: [MillraceClient.Permit] = call.permits.map {
            .init($0.rule, key: $0.key, plan: $0.plan, cost: $0.cost)
        }
        switch call {
        case .acquire(let permits, let isCritical):
            let priority: MillraceClient.Priority = isCritical ? .critical : .normal
            guard permits.count > 1 else { return Model.Answer(try await acquire(permits[0], priority)) }
            return Model.Answer(try await client.acquireAll(all, priority: priority))
        case .once(let id, _, _):
            return Model.Answer(
                try await all.count > 1
                    ? client.acquireAll(all, idempotencyKey: id)
                    : client.tryAcquire(
                        all[0].rule, key: all[0].key, plan: all[0].plan, cost: all[0].cost, idempotencyKey: id))
        case .reserve(let id, _, let life, let billsProgress):
            let result: MillraceClient.ReserveResult =
                try await billsProgress
                ? client.reserveAll(all, for: .seconds(life))
                : client.reserveAll(all, for: .seconds(life), onExpiry: .all)
            switch result {
            case .reserved(let reservation): reservations.withLock { $0[id] = reservation }
            case .refused(let decision): return Model.Answer(decision)
            }
        case .commit(let id, let actual):
            let reservation: MillraceClient.Reservation = reservations.withLock { $0[id]! }
            try reservation.commit(actual.count == 1 ? reservation.costs.map { _ in actual[0] } : actual)
        case .charge:
            if case .refused(let decision) = try await client.chargeAll(all) {
                return Model.Answer(Model.Answer(decision).status == .unavailable ? .unavailable : .refused)
            }
        case .key(let rule, let key, let plan, let change):
            switch change {
            case .look: break
            case .reset: try await client.reset(rule, key: key)
            case .plan(let new): try await client.setPlan(rule, key: key, to: new)
            case .block(let seconds?): try await client.block(rule, key: key, for: .seconds(seconds))
            case .block(nil): try await client.unblock(rule, key: key)
            case .grant(let tokens): try await client.grant(rule, key: key, plan: plan, tokens: tokens)
            case .credit(let tokens): try await client.grant(rule, key: key, plan: plan, tokens: tokens, lasting: true)
            case .cap(let tokens): try await client.setCap(rule, key: key, to: tokens)
            case .until(let end, let then, let newWindow):
                let until: MillraceClient.PlanEnd? = end.map {
                    if case .after(let time) = $0 { .after(.seconds(time)) } else { .windowEnd }
                }
                try await client.setPlanEnd(
                    rule, key: key, plan: plan, until: until, then: end == nil ? nil : then,
                    thenNewWindow: end == nil ? nil : newWindow)
            case .newWindow: try await client.beginNewWindow(rule, key: key)
            case .refund(let cost):
                var answer = Model.Answer(.ok)
                answer.settled = Model.Settled(
                    returned: try await client.refund(rule, key: key, plan: plan, cost: cost))
                return answer
            case .erase:
                try await client.deleteKey(rule, key: key)
                return Model.Answer(.ok)
            case .setCredits, .startDay, .startMonth, .timeZone, .quota, .used, .replay, .all:
                preconditionFailure("the client has no call for \(call)")
            }
            return Model.Answer(.ok, state: Model.State(try await client.keyState(rule, key: key, plan: plan)))
        case .put, .delete, .progress, .renew, .undo, .throttle, .count, .usage, .pastUsage, .notices, .journal:
            preconditionFailure("the client has no call for \(call)")
        }
        return Model.Answer(.ok)
    }

    private func acquire(_ one: Model.Permit, _ priority: MillraceClient.Priority) async throws
        -> MillraceClient.Decision
    {
        guard one.cost > 0 else { return try await client.peek(one.rule, key: one.key, plan: one.plan) }
        return try await client.tryAcquire(one.rule, key: one.key, plan: one.plan, cost: one.cost, priority: priority)
    }
}

extension Model.Answer {
    fileprivate init(_ decision: MillraceClient.Decision) {
        if case .unavailable = decision.outcome {
            self.init(.unavailable)
        } else if decision.retryAfter != nil || decision.needsCredits {
            self.init(.refused, retryAfter: decision.retryAfter.map { $0 / .seconds(1) } ?? Self.untilCredits)
            if decision.permit == nil { blocked = [decision.isBlocked] }
        } else {
            self.init(decision.isAllowed ? .ok : .neverPasses)
        }
        isReplayed = decision.isReplayed
    }
}

extension Model.State {
    fileprivate init(_ state: MillraceClient.KeyState) {
        func time(_ wait: Duration) -> Double { Date().timeIntervalSince1970 + wait / .seconds(1) }
        let quotas: [Quota] = state.limits.filter { $0.kind == .quota }.map {
            let extras: Int = $0.credits + $0.fromCredits + ($0.overageLimit ?? 0)
            var quota = Quota(
                limit: $0.limit - extras, used: $0.used, previousUsed: $0.previousUsed,
                end: $0.resetAfter > .zero ? time($0.resetAfter) : nil)
            (quota.overage, quota.omitsExempt) = ($0.overage, true)
            return quota
        }
        self.init(
            plan: state.plan, blockedUntil: state.blockedFor.map(time),
            rateRemaining: state.limits.first { $0.kind == .rate }?.remaining, quotas: quotas)
        credits = state.credits
        planEnd = state.planEndsIn.map { Model.PlanEnd(until: time($0), then: state.nextPlan) }
    }
}
