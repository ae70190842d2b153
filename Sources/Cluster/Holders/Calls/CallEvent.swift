package import MillraceLimiterCore

/// What a call has done with the tokens of a rate, for the simulator's books.
package enum CallEvent: Sendable {
    /// A rate has admitted a permit. The decision has the id of the call's reservation, or else its number.
    case took(Holder.Decided, permit: Int, bucket: RequestedBucket)
    /// So many tokens of a span are spent, and the rest goes back. `reservation` is 0 if there is none. If the span is
    /// reported, its owner may move it.
    case settled(HeldSpan, used: Int64, bucket: RequestedBucket, reservation: UInt64, isReported: Bool)
}

extension Holder {
    /// The events since the last call. They are recorded from the first call on.
    package mutating func takeCallEvents() -> [CallEvent] {
        defer { callEvents = [] }
        return callEvents ?? []
    }

    mutating func trace(_ decision: Decision, span: HeldSpan?, of waiting: Waiting) {
        guard callEvents != nil, decision.isAllowed, let step = waiting.step, step.kind == .take, let call = step.call,
            let bucket = call.steps.permits[step.permit].bucket
        else { return }
        var taken = Decided(
            sink: waiting.sink, number: call.reservation?.id ?? call.waiting.request.number, decision: decision,
            span: span)
        (taken.admission, taken.ruleVersion) = (step.admission, waiting.request.bucket.ruleVersion)
        callEvents?.append(.took(taken, permit: step.permit, bucket: bucket))
    }
}
