import MillraceDescriptors
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf

/// How a request's descriptors find their limits.
extension DescriptorCheck {
    /// The maximum number of descriptors in a request.
    static let maximumDescriptors = 256
    /// More hits than this count as this many. That is more than any limit of a file allows.
    private static let maximumHits = UInt64(Quota.maximumTokens)

    /// Finds the limits of all descriptors of a request. Throws if it is invalid.
    static func checks(for request: RateLimitRequest, by caller: (any DomainCaller)?, in directory: RuleDirectory)
        throws(CallFailure) -> [Self]
    {
        guard !request.domain.isEmpty else {
            throw CallFailure(.invalidArgument, "the domain is empty: set it in Envoy's rate limit filter")
        }
        try caller?.authorize(domain: request.domain)
        guard (1...maximumDescriptors).contains(request.descriptors.count) else {
            throw CallFailure(
                .invalidArgument,
                "\(request.descriptors.count) descriptors: send 1 to \(maximumDescriptors) in a request",
                isCausedByVisitor: !request.descriptors.isEmpty)
        }
        let hits = Int64(max(1, request.hitsAddend))
        guard !request.domain.hasTooManyMarks, let tree = directory.domain(named: request.domain) else {
            caller?.noteUnknown(domain: request.domain)
            return request.descriptors.map { _ in DescriptorCheck(target: .free, hits: hits) }
        }
        var matches: [DescriptorTree.Match?] = request.descriptors.map { descriptor in
            // A limit that the request brings replaces those of the domain.
            descriptor.hasLimit ? nil : tree.match(descriptor)
        }
        if matches.count > 1 { DescriptorTree.removeReplaced(&matches) }
        var checks: [DescriptorCheck] = []
        checks.reserveCapacity(matches.count)
        for (descriptor, match) in zip(request.descriptors, matches) {
            let count = descriptor.hasHitsAddend ? Int64(min(descriptor.hitsAddend.value, maximumHits)) : hits
            let hits = descriptor.isNegativeHits ? -count : count
            var check = DescriptorCheck(target: .free, hits: hits)
            if descriptor.hasLimit {
                check = try own(descriptor, domain: request.domain, tree: tree, hits: hits, in: directory)
            } else if let match {
                check = domain(match, hits: hits, in: directory)
            }
            // Envoy reports the cost of a response in this field, and ignores the answer. If one budget's refusal kept
            // the hits from the others, the largest responses would be free there.
            check.countsAlone = check.countsRefused && descriptor.hasHitsAddend && hits > 0
            checks.append(check)
        }
        return checks
    }

    /// The check against a limit of the domain.
    static func domain(_ match: DescriptorTree.Match, hits: Int64, in directory: RuleDirectory) -> Self {
        var check = DescriptorCheck(target: .free, hits: hits, name: match.limit.name)
        switch match.limit.amount {
        case .unlimited: check.target = .unlimited
        case .nothing(let unit):
            check.target = .banned
            check.limit = CurrentLimit(requests: 0, unit: unit)
        case .rule(let name):
            let key = directory.shortened(match.key.bytes)
            // Somebody may have deleted the rule by its name.
            guard var bucket = directory.bucket(rule: name.utf8.span.bytes, key: key.span.bytes) else { break }
            let rule: Rule = directory.rules[Int(bucket.ruleIndex)].rule
            // Envoy times out after a few milliseconds, so no request may wait for its turn.
            bucket.maximumWait = 0
            // The list costs an allocation, and only says something new if there are several limits, or overage.
            bucket.listsLimits =
                !rule.plans.isEmpty || rule.overage != nil || rule.quotas.count > (rule.limitsRate ? 0 : 1)
            check.target = .bucket(bucket, key: key)
            check.limit = CurrentLimit(rule)
            check.countsRefused = rule.quotas.contains(where: \.countsRefused)
        }
        // A quota that cannot be used up would keep the request's other quotas from ever refusing it.
        check.isQuota = match.limit.isQuota && check.limit != nil
        return check
    }

    /// The check against a limit that the request brings.
    private static func own(
        _ descriptor: RateLimitDescriptor, domain: String, tree: DescriptorTree, hits: Int64,
        in directory: RuleDirectory
    ) throws(CallFailure) -> Self {
        guard let unit = TimeUnit(rawValue: UInt8(clamping: descriptor.limit.unit.rawValue)), unit != .week else {
            throw CallFailure(.invalidArgument, "a limit in the request has no known unit")
        }
        let limit = CurrentLimit(requests: descriptor.limit.requestsPerUnit, unit: unit)
        guard limit.requests > 0 else { return DescriptorCheck(target: .banned, hits: hits, limit: limit) }
        let end: CallerWindow.End? = tree.counting.end(ofWindow: unit)
        let ruled: (bucket: RequestedBucket, key: [UInt8])? = keyOfRule(for: descriptor, tree: tree, in: directory)
        if let ruled, end == nil {
            do { try directory.checkMove(of: ruled.bucket, for: .ownLimit) } catch {
                throw CallFailure(.invalidArgument, error.description)
            }
        }
        // A key of no rule has one window, so each unit needs a key of its own.
        let key: [UInt8] = ruled?.key ?? directory.shortened(descriptor.key(in: domain, unit: end == nil ? nil : unit))
        let tokens = Int64(limit.requests)
        let bucket: RequestedBucket
        do {
            if let end {
                let window = try CallerWindow(tokens: tokens, end: end, options: .countsRefused)
                bucket =
                    ruled.map { directory.bucket(window: window, replacing: $0.bucket, key: key.span.bytes) }
                    ?? directory.bucket(window: window, key: key.span.bytes)
            } else {
                let rate = try Limit(tokens: tokens, per: unit.nanoseconds, burst: tokens)
                let own: RequestedBucket =
                    ruled.map { directory.bucket(limit: rate, replacing: $0.bucket, key: key.span.bytes) }
                    ?? directory.bucket(limit: rate, key: key.span.bytes)
                bucket = directory.ownLimit(own, key: key)
            }
        } catch {
            throw CallFailure(.invalidArgument, "a limit in the request: \(error)")
        }
        return DescriptorCheck(target: .bucket(bucket, key: key), hits: hits, limit: limit, countsRefused: end != nil)
    }

    /// Where a descriptor would count without its own limit; nil if the file has no count for just these entries.
    private static func keyOfRule(
        for descriptor: RateLimitDescriptor, tree: DescriptorTree, in directory: RuleDirectory
    ) -> (bucket: RequestedBucket, key: [UInt8])? {
        guard tree.counting != .separateBuckets, let match = tree.match(descriptor), !match.isShared,
            case .bucket(let bucket, let key) = domain(match, hits: 0, in: directory).target
        else { return nil }
        return (bucket, key)
    }
}

extension DescriptorTree {
    fileprivate func match(_ descriptor: RateLimitDescriptor) -> Match? {
        match(descriptor.entries.map { Entry(key: $0.key, value: $0.value) })
    }
}

extension RateLimitDescriptor {
    /// Its key if it belongs to no rule.
    fileprivate func key(in domain: String, unit: TimeUnit?) -> [UInt8] {
        var key = BucketKey()
        key.append(domain)
        for entry in entries {
            key.append(entry.key)
            key.append(entry.value)
        }
        if let unit { key.append(unit.name) }
        return key.bytes
    }
}
