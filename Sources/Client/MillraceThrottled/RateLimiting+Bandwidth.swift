public import MillraceClient

extension RateLimiting {
    /// Waits until this many bytes are due. This lets a rule limit bandwidth, with one token per byte.
    ///
    /// ```yaml
    /// - name: bandwidth
    ///   rate: {tokens: 1000000, per: 1s}      # a megabyte a second for each key, over all servers
    ///   burst: 262144
    /// ```
    ///
    /// ```swift
    /// for try await chunk in file.chunks {
    ///     try await client.pace("bandwidth", key: tenant, bytes: chunk.count)
    ///     try await response.write(chunk)
    /// }
    /// ```
    ///
    /// A large chunk pays in parts of `part` bytes, so that others get their turn in between. The rule's burst must be
    /// at least as large as a part. Throws if the bytes are not due within an hour, or if the cluster cannot decide.
    public func pace(_ rule: String, key: String, bytes: Int, part: Int = 16_384) async throws {
        try await pace(rule, key: key, plan: nil, bytes: bytes, part: part)
    }

    /// Does the same as ``pace(_:key:bytes:part:)``, by the limits of a plan.
    public func pace(_ rule: String, key: String, plan: String?, bytes: Int, part: Int = 16_384) async throws {
        precondition(bytes >= 0 && part > 0, "\(bytes) bytes in parts of \(part)")
        var left = bytes
        while left > 0 {
            let cost = min(left, part)
            let decision = try await acquire(
                rule, key: key, plan: plan, cost: cost, priority: .normal, within: .seconds(3_600))
            guard decision.isAllowed else {
                throw MillraceClientError(
                    .notAvailable, "\(cost) bytes of '\(key)' are not due within an hour, or the cluster cannot decide")
            }
            left -= cost
        }
    }
}
