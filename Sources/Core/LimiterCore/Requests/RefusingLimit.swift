/// The limit that has refused a request.
public enum RefusingLimit: Hashable, Sendable {
    /// The key's rate has too few tokens now. The caller should slow down.
    case rate
    /// This quota has too few tokens left in its window.
    case quota(LimitStanding)
    /// The key is blocked.
    case block
}

extension Decision {
    /// The limit that has refused the request. If several would, a block comes before a quota, and a quota before the
    /// rate. Among quotas, it is the one with the longest wait.
    ///
    /// It is nil if no limit of the key has refused: the request has passed or was not decided, its idempotency key is
    /// taken, or there is no room for a new key.
    public var refusedBy: RefusingLimit? {
        guard !isShadowed, case .refused(let kind) = result else { return nil }
        switch kind {
        case .room: return nil
        case .block: return .block
        case .rate: return .rate
        case .quota:
            // A brief answer lists no limits.
            guard let account, let place = describedLimit, account.limits[place].kind == .quota else { return .rate }
            return .quota(account.limits[place])
        }
    }

    /// Whether the key was refused for lack of overage: it has reached its cap, or the most that its plan allows.
    public var isCapped: Bool {
        if case .quota(let quota)? = refusedBy { quota.overage != nil } else { false }
    }

    /// The place in ``AccountDetails/limits`` of the limit that a refusal describes.
    package var describedLimit: Int? {
        guard !isAllowed, let account else { return nil }
        if let place = account.refusingLimit { return place }
        // A block names no limit, so look for the same figures.
        let alike: [Int] = account.limits.indices.filter {
            account.limits[$0].limitWithCredits == limit && account.limits[$0].remaining == remaining
        }
        return alike.first { account.limits[$0].resetAfter == resetAfter } ?? alike.first
    }
}

extension CallResult.Limit {
    /// The limit of a refusal that comes only with its details: from an embedded client's node, or from a look.
    package init(shownBy details: AccountDetails?) {
        guard let details else { self = .rate; return }
        guard let place = details.refusingLimit else { self = details.blockedUntil == nil ? .quota : .block; return }
        self = details.limits[place].kind == .quota ? .quota : .rate
    }
}
