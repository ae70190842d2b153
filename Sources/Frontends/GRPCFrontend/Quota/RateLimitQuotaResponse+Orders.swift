import MillraceDataPlaneShares
import MillraceGRPCMessages
import SwiftProtobuf

extension RateLimitQuotaResponse {
    /// What a data plane is told about its buckets.
    init(_ messages: some Sequence<SubscriptionTable.Message>) {
        self.init()
        bucketAction = messages.flatMap { message in
            BucketAction.actions(for: message.order).map { action in
                var action = action
                action.bucketID.bucket = message.name
                return action
            }
        }
    }
}

extension RateLimitQuotaResponse.BucketAction {
    /// Data planes carry out the actions one after the other.
    fileprivate static func actions(for order: QuotaOrder) -> [Self] {
        var action = Self()
        switch order {
        case .abandon: action.abandonAction = AbandonAction()
        case .allowAll:
            action.quotaAssignmentAction = .init(.blanketRule(.allowAll), seconds: SubscriptionTable.blanketSeconds)
        case .assign(let assignment):
            let nothing = QuotaAssignmentAction(.blanketRule(.denyAll), seconds: assignment.seconds)
            guard assignment.tokens > 0 else {
                action.quotaAssignmentAction = nothing
                break
            }
            action.quotaAssignmentAction = .init(.tokenBucket(TokenBucket(assignment)), seconds: assignment.seconds)
            if assignment.isFirst { break }
            // A replacement bucket inherits the fill level of the old one. After a rule without a bucket, it starts
            // full.
            var before = Self()
            before.quotaAssignmentAction = nothing
            return [before, action]
        }
        return [action]
    }
}

extension RateLimitQuotaResponse.BucketAction.QuotaAssignmentAction {
    fileprivate init(_ strategy: RateLimitStrategy.OneOf_Strategy, seconds: Int64) {
        self.init()
        assignmentTimeToLive.seconds = seconds
        rateLimitStrategy.strategy = strategy
    }
}

extension TokenBucket {
    /// A bucket that effectively never refills: one token per year, since the protocol does not allow zero.
    fileprivate init(_ assignment: QuotaAssignment) {
        self.init()
        maxTokens = UInt32(clamping: assignment.tokens)
        tokensPerFill = Google_Protobuf_UInt32Value(1)
        fillInterval.seconds = 365 * 86_400
    }
}
