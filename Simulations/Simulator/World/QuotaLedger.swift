import MillraceLimiterCore

/// What the callers of one key with quotas have asked for and heard, in true time. Nothing in it comes from the state
/// of a node.
final class QuotaLedger {
    /// A request for tokens, or a look.
    final class Request {
        let cost: Int64
        /// The plan that it names.
        let plan: String?
        /// A node's index, or the number of nodes plus a client's.
        let caller: Int
        let asked: Int64
        /// The earliest and the latest that the cluster's clock should show: when it was asked, and when it was heard.
        var wall: (earliest: Int64, latest: Int64) = (0, .max)
        var heard: Int64 = .max
        var decision: Decision?
        /// The process that it was asked at, if that is a node's.
        var incarnation: UInt64?
        /// What a reservation has given back.
        var returned: Int64 = 0
        /// How many connections its client has made while it waited. It asks again over each.
        var repeats: Int64 = 0

        init(cost: Int64, plan: String?, caller: Int, asked: Int64) {
            (self.cost, self.plan, self.caller, self.asked) = (cost, plan, caller, asked)
        }

        var isAdmitted: Bool { cost > 0 && decision?.isAllowed == true }
        /// Whether its caller does not know if it was counted.
        var isInFlight: Bool { decision.map { $0.outcome == .unavailable } ?? true }
        /// The tokens that may have been counted for it without its caller's knowing.
        var tokensInFlight: Int64 { cost * max(decision == nil ? 2 : 0, repeats + (isInFlight ? 1 : 0)) }
        /// The quotas of its decision.
        var standings: [LimitStanding] { decision?.account?.limits.filter { $0.kind == .quota } ?? [] }
    }

    /// An operator's change of the key.
    final class Change {
        let action: KeyRequest.Action
        /// The process that it was asked at, if that is a node's.
        var incarnation: UInt64?
        let asked: Int64
        /// When the operator heard that it was done. Without that, it may take effect at any time, or never.
        var confirmed: Int64?
        /// An entry of the log at or after the one that has made it.
        var entry: UInt64 = 0
        /// When a living node was last seen without that entry.
        var lacked: Int64 = 0

        init(_ action: KeyRequest.Action, asked: Int64) { (self.action, self.asked) = (action, asked) }
    }

    /// Tokens that a window has admitted.
    struct Admission {
        let request: Request
        /// The window's end by the cluster's clock, which names it; 0 for a bucket.
        let end: Int64
        /// The window's tokens, as the decision says.
        let limit: Int64

        var tokens: Int64 { request.cost - request.returned }
    }

    let tariff: Tariff
    let key: String
    /// In the order in which they were asked.
    var requests: [Request] = []
    /// A key gets one change at most, so that nobody has to guess their order.
    var change: Change?

    init(_ tariff: Tariff, key: String) { (self.tariff, self.key) = (tariff, key) }

    var wasReset: Bool { change?.action == .reset }

    var granted: Int64 { if case .grant(let tokens) = change?.action { tokens } else { 0 } }

    /// What was admitted under one of the tariff's quotas, in the order in which it was asked.
    func admissions(ofWindow index: Int) -> [Admission] {
        requests.filter(\.isAdmitted).compactMap { request in
            guard !tariff.isBucket else { return Admission(request: request, end: 0, limit: tariff.windows[0].tokens) }
            return request.standings.dropFirst(index).first.map {
                Admission(request: request, end: $0.endsAt ?? 0, limit: $0.limit)
            }
        }
    }

    /// The same, window by window, earliest first.
    func windows(_ index: Int) -> [[Admission]] {
        Dictionary(grouping: admissions(ofWindow: index), by: \.end).sorted { $0.key < $1.key }.map(\.value)
    }

    /// The most tokens that were admitted in any `length` nanoseconds.
    func busiest(_ length: Int64) -> Int64 {
        let admitted = requests.filter(\.isAdmitted)
        var (first, sum, most): (Int, Int64, Int64) = (0, 0, 0)
        for request in admitted {
            sum += request.cost
            while admitted[first].asked < request.asked - length {
                sum -= admitted[first].cost
                first += 1
            }
            most = max(most, sum)
        }
        return most
    }
}

extension [QuotaLedger.Admission] {
    var tokens: Int64 { reduce(0) { $0 + $1.tokens } }

    /// When the last of them was heard of.
    var lastHeard: Int64 { reduce(0) { Swift.max($0, $1.request.heard) } }
}
