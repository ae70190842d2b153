import MillraceDescriptors
import MillraceGRPCMessages
package import MillraceLimiterCore
import SwiftProtobuf

/// One descriptor of a request, and the limit that applies to it.
package struct DescriptorCheck {
    package enum Target {
        /// No limit applies.
        case free
        case unlimited
        /// Nothing is allowed.
        case banned
        case bucket(RequestedBucket, key: [UInt8])
    }

    var target: Target
    /// The number of tokens that the descriptor wants. With 0, it only wants to know whether there are any. A
    /// negative number gives tokens back.
    var hits: Int64
    /// The number of tokens that the bucket is asked for. With 0, the request is only a peek.
    var asked: Int64 = 0
    /// What Envoy is told about the limit; nil if there is none.
    var limit: CurrentLimit?
    /// The name of the limit in the file; often empty.
    var name = ""
    var isQuota = false
    /// Whether its limit is a window that counts the hits that it refuses.
    var countsRefused: Bool = false
    /// Whether its hits count whatever the request's other limits say.
    var countsAlone: Bool = false
    /// What was decided about its bucket.
    var decision: Decision?
    /// Whether its charge was refused before.
    var wasLowered: Bool = false

    /// Replaces the limit's name if the key finds no room. A status has no other place for a reason, and Envoy shows
    /// the name in `X-RateLimit-Limit`.
    static let noRoomName = "noRoom"

    /// Whether it is over its limit. Before its bucket has decided: whether it can never pass.
    var isOver: Bool {
        guard hits >= 0 else { return false }
        switch target {
        case .free, .unlimited: return false
        case .banned: return true
        case .bucket(let bucket, _):
            if bucket.isShadow { return false }
            if let decision, asked > 0 { return !decision.isAllowed }
            guard bucket.time(of: hits) != nil else { return true }
            return decision.map { $0.remaining < max(1, hits) } ?? false
        }
    }

    var isShadow: Bool { if case .bucket(let bucket, _) = target { bucket.isShadow } else { false } }

    /// Lowers ``asked`` to what still fits, if a charge was refused because the debt would be too large. Envoy ignores
    /// the answer to a charge, so the largest responses would be free otherwise. Returns whether to ask again.
    mutating func lowerCharge(after decision: Decision) -> Bool {
        guard decision.outcome == .limited, !decision.hasNoRoom, case .bucket(let bucket, _) = target else {
            return false
        }
        let room: Int64 = bucket.terms.tolerance + bucket.terms.maximumDebt - decision.usage
        // An account's terms say nothing of the rate that has refused.
        let fitting: Int64 = bucket.isAccount ? asked / 2 : bucket.terms.tokens(in: room)
        // Other calls may use the room first. Halving ends that race.
        let lower: Int64 = min(fitting, wasLowered ? asked / 2 : asked)
        if lower > 0 { (asked, wasLowered) = (lower, true) }
        return lower > 0
    }

    /// What Envoy is told.
    var status: RateLimitResponse.DescriptorStatus {
        var status = RateLimitResponse.DescriptorStatus()
        status.code = isOver ? .overLimit : .ok
        if case .unlimited = target { status.limitRemaining = .max }
        if let limit = currentLimit {
            status.currentLimit = limit.message(name: decision?.hasNoRoom == true ? Self.noRoomName : name)
        }
        guard let decision else { return status }
        status.limitRemaining = UInt32(clamping: min(decision.limit, decision.remaining))
        // Envoy shows whole seconds, and must not tell callers to retry too early.
        let isWindow: Bool = decision.nearestLimit?.kind == .quota && !decision.hasNoRoom
        var wait: Int64 = decision.finiteWait > 0 && !isWindow ? decision.finiteWait : decision.resetAfter
        // A check without hits is refused here, so its decision has no time for the block.
        if isOver, decision.isAllowed { wait = max(wait, decision.account?.blockedFor ?? 0) }
        status.durationUntilReset.seconds = (Amount(wait) + 999_999_999).value / 1_000_000_000
        return status
    }

    /// The limit that has decided. A key's plan or a grant may have changed that of the rule.
    private var currentLimit: CurrentLimit? {
        guard let account = decision?.account else { return limit }
        guard let nearest = decision?.nearestLimit, nearest.overage?.isUnlimited != true else { return nil }
        if nearest.kind == .rate, account.plan == nil { return limit }
        return CurrentLimit(tokens: nearest.limitWithCredits, per: nearest.window)
    }
}
