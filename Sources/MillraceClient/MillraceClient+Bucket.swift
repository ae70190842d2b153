import LimiterCore
import Synchronization

extension MillraceClient {
    /// One key under one rule, hashed once: for callers that ask for the same key again and again.
    ///
    /// ```swift
    /// let bucket = client.bucket("partner-api", key: "global")
    /// for job in jobs {
    ///     guard try await bucket.tryAcquire().isAllowed else { break }
    ///     try await job.run()
    /// }
    /// ```
    ///
    /// Tasks and threads may share it. It follows changes of the rules.
    public final class Bucket: Sendable {
        private struct Found {
            /// The generation of the rules with which the bucket was found.
            var generation: Int
            /// Nil while there is no such rule.
            var bucket: (RequestedBucket, DriftBound)?
        }

        /// The rule's name.
        public let rule: String
        /// The key.
        public let key: String
        private let client: MillraceClient
        /// The bucket under the rules at the time of creation. Reading it needs no lock as long as those are in force.
        private let first: Found
        /// The bucket under the rules that came later.
        private let later: Mutex<Found>

        init(client: MillraceClient, rule: String, key: String) {
            self.client = client
            self.rule = rule
            self.key = key
            first = Bucket.look(client, rule, key, client.lookup.generation)
            later = Mutex(first)
        }

        /// Does the same as ``MillraceClient/tryAcquireNow(_:key:cost:priority:)``.
        public func tryAcquireNow(
            cost: Int = 1, priority: Priority = .normal
        ) throws(MillraceClientError) -> Decision? {
            // The usual case is apart, so that it need not keep a copy of the bucket or the decision.
            if priority == .normal, first.generation == client.lookup.generation, let (bucket, drift) = first.bucket,
                !bucket.isWatched
            {
                return try client.decide(bucket, drift, rule, key: key, cost: Int64(cost), priority: .normal)
            }
            return try decide(cost: cost, priority: priority)
        }

        @inline(never)
        private func decide(cost: Int, priority: Priority) throws(MillraceClientError) -> Decision? {
            guard let (bucket, drift) = find() else {
                try client.validate(rule, key: key)
                return nil
            }
            let decision = try client.decide(bucket, drift, rule, key: key, cost: Int64(cost), priority: priority)
            if bucket.isWatched, let decision {
                client.tell(decision, about: Int64(cost), of: bucket.with(priority.core), key: key)
            }
            return decision
        }

        /// Does the same as ``MillraceClient/tryAcquire(_:key:cost:priority:)``.
        public func tryAcquire(cost: Int = 1, priority: Priority = .normal) async throws -> Decision {
            if let decision = try tryAcquireNow(cost: cost, priority: priority) { return decision }
            return try await client.tryAcquire(rule, key: key, cost: cost, priority: priority)
        }

        /// Does the same as ``MillraceClient/acquire(_:key:cost:priority:within:)``.
        public func acquire(
            cost: Int = 1, priority: Priority = .normal, within time: Duration
        ) async throws -> Decision {
            try await client.acquire(rule, key: key, cost: cost, priority: priority, within: time)
        }

        /// Does the same as ``MillraceClient/peek(_:key:)``.
        public func peek() async throws -> Decision { try await client.peek(rule, key: key) }

        @inline(__always)
        private func find() -> (RequestedBucket, DriftBound)? {
            let generation = client.lookup.generation
            return first.generation == generation ? first.bucket : findLater(generation)
        }

        @inline(never)
        private func findLater(_ generation: Int) -> (RequestedBucket, DriftBound)? {
            later.withLock { found in
                if found.generation != generation { found = Bucket.look(client, rule, key, generation) }
                return found.bucket
            }
        }

        private static func look(_ client: MillraceClient, _ rule: String, _ key: String, _ generation: Int) -> Found {
            guard let (bucket, drift) = client.lookup.bucket(rule: rule, key: key) else {
                return Found(generation: generation, bucket: nil)
            }
            return Found(generation: generation, bucket: (bucket, drift))
        }
    }

    /// A handle for a key that is asked for again and again.
    public func bucket(_ rule: String, key: String) -> Bucket { Bucket(client: self, rule: rule, key: key) }
}
