import MillraceBasics
import MillraceLimiterCore

extension Holder {
    /// A request that waits for its decision. It is in one queue or table at a time, and too large to be copied from
    /// each to the next.
    final class Waiting {
        @exclusivity(unchecked) var request: PendingRequest
        @exclusivity(unchecked) fileprivate(set) var sink: Int = 0
        @exclusivity(unchecked) fileprivate(set) var deadline = ClockTime(ns: 0)
        /// The request is not resent before this time, because the last answer was "not mine".
        @exclusivity(unchecked) var notBefore = ClockTime(ns: 0)
        /// The owner that was asked; nil before that.
        @exclusivity(unchecked) var askedOf: NodeProcessID?
        /// Whether the request has skipped a report in order to travel with its bucket's settlement.
        @exclusivity(unchecked) var wasHeldBack: Bool = false
        /// Whether the request is asked a second time, after this holder has returned its bucket's loan.
        @exclusivity(unchecked) var endsLoan: Bool = false
        /// Set if the request is one step of an ``OpenCall``.
        @exclusivity(unchecked) var step: OpenCall.Step?

        fileprivate init(_ request: PendingRequest) { self.request = request }

        /// Readies the request to be sent again when the outcome of the first attempt is unknown. Taking tokens twice
        /// is safe. Giving them back twice is not, so a return becomes a read.
        func repeated() -> Waiting {
            if request.purpose == .giveBack { (request.purpose, request.cost) = (.take, 0) }
            return self
        }
    }

    /// The record of a request that has just arrived.
    mutating func waiting(_ request: PendingRequest, sink: Int, now: ClockTime) -> Waiting {
        let spare: Waiting? = spareRequests.take()
        spare?.request = request
        let waiting: Waiting = spare ?? Waiting(request)
        (waiting.sink, waiting.deadline, waiting.notBefore) = (sink, now + requestTimeout, now)
        (waiting.askedOf, waiting.wasHeldBack, waiting.endsLoan) = (nil, false, false)
        return waiting
    }

    /// The record of a request that is part of another one, and has its deadline.
    mutating func waiting(_ request: PendingRequest, as step: OpenCall.Step, of whole: Waiting) -> Waiting {
        let waiting: Waiting = waiting(request, sink: whole.sink, now: whole.deadline + -requestTimeout)
        waiting.step = step
        return waiting
    }

    /// Keeps the record of an answered request for reuse.
    mutating func retire(_ waiting: Waiting) {
        waiting.step = nil
        spareRequests.add(waiting)
    }
}
