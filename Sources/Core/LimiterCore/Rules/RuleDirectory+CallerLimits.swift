// Limits that callers supply. Their keys belong to no rule, unless the limit replaces a rule's own for one request.
// Then the key's usage, its block and its reset are those of the rule's key (design, section 7).

extension RuleDirectory {
    /// The bucket of `key` under a limit that the caller supplies, which is part of the bucket's identity.
    public func bucket(limit: Limit, key: RawSpan) -> RequestedBucket { bucket(limit, after: adHocPrefix, key: key) }

    /// The account of `key` under a window that the caller supplies. Any cost may be asked of it.
    public func bucket(window: CallerWindow, key: RawSpan) -> RequestedBucket {
        account(window, after: adHocPrefix, key: key)
    }

    /// The bucket of a rule's key under a limit that the caller supplies. `ruled` is its bucket under the rule.
    package func bucket(limit: Limit, replacing ruled: RequestedBucket, key: RawSpan) -> RequestedBucket {
        var bucket: RequestedBucket = bucket(limit, after: prefix(of: ruled), key: key)
        (bucket.ruleHash, bucket.replacesRule) = (ruled.ruleHash, true)
        return bucket
    }

    /// The same for a window, which must end as one of ``CallerWindow/endsInRules``.
    package func bucket(window: CallerWindow, replacing ruled: RequestedBucket, key: RawSpan) -> RequestedBucket {
        precondition(CallerWindow.endsInRules.contains(window.end), "a reset would miss a window of \(window.end)")
        var bucket: RequestedBucket = account(window, after: prefix(of: ruled), key: key)
        (bucket.ruleHash, bucket.replacesRule) = (ruled.ruleHash, true)
        return bucket
    }

    @inline(__always)
    private func bucket(_ limit: Limit, after prefix: SipState, key: RawSpan) -> RequestedBucket {
        let (range, id) = KeyedHash.bucket(prefix, key: key, identity: limit.identity) { _ in limit.tolerance }
        var bucket = RequestedBucket(id: id, range: range, limit: limit)
        bucket.isWatched = isRecorded
        return bucket
    }

    @inline(__always)
    private func account(_ window: CallerWindow, after prefix: SipState, key: RawSpan) -> RequestedBucket {
        let (range, id) = KeyedHash.bucket(prefix, key: key, identity: (0, 0)) { _ in 0 }
        var bucket = RequestedBucket(
            account: id, range: range, limit: window.tokens, maximumCost: Quota.maximumTokens)
        bucket.become(window)
        return bucket
    }
}
