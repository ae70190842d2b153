import MillraceLimiterCore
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
            /// Nil while there is no such rule or plan.
            var bucket: (RequestedBucket, DriftBound)?
        }

        /// The rule's name.
        public let rule: String
        /// The key.
        public let key: String
        /// The plan that its requests name, if any.
        public let plan: String?
        private let client: MillraceClient
        /// The bucket under the rules at the time of creation. Reading it needs no lock, and no copy.
        private let first: RequestedBucket
        private let firstDrift: DriftBound
        /// The generation of those rules; nil if they have no such rule, or if the bucket is watched.
        private let firstGeneration: Int?
        /// The bucket under the rules that were last seen, for all other cases.
        private let latest: Mutex<Found>

        /// Stands in for ``first`` if there was no such rule. No decision uses it.
        private static let placeholder = RequestedBucket(
            id: BucketID(high: 1, low: 0), range: RangeID(0),
            terms: BucketTerms(emissionInterval: 1, tolerance: 1, unit: 1, isExact: false))

        init(client: MillraceClient, rule: String, key: String, plan: String?) {
            self.client = client
            self.rule = rule
            self.key = key
            self.plan = plan
            let found = Bucket.look(client, rule, key, plan, client.lookup.generation)
            (first, firstDrift) = found.bucket ?? (Bucket.placeholder, .standard)
            firstGeneration = found.bucket?.0.isWatched == false ? found.generation : nil
            latest = Mutex(found)
        }

        /// Does the same as ``MillraceClient/tryAcquireNow(_:key:cost:priority:)``.
        public func tryAcquireNow(
            cost: Int = 1, priority: Priority = .normal
        ) throws(MillraceClientError) -> Decision? {
            if firstGeneration == client.lookup.generation {
                return try client.decide(first, firstDrift, rule, key: key, cost: Int64(cost), priority: priority)
            }
            return try decide(cost: cost, priority: priority)
        }

        @inline(never)
        private func decide(cost: Int, priority: Priority) throws(MillraceClientError) -> Decision? {
            guard let (bucket, drift) = find() else {
                try client.validate(rule, key: key, plan: plan)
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
            return try await client.tryAcquire(rule, key: key, plan: plan, cost: cost, priority: priority)
        }

        /// Does the same as ``MillraceClient/acquire(_:key:cost:priority:within:)``.
        public func acquire(
            cost: Int = 1, priority: Priority = .normal, within time: Duration
        ) async throws -> Decision {
            try await client.acquire(rule, key: key, plan: plan, cost: cost, priority: priority, within: time)
        }

        /// Does the same as ``MillraceClient/peek(_:key:)``.
        public func peek() async throws -> Decision { try await client.peek(rule, key: key, plan: plan) }

        private func find() -> (RequestedBucket, DriftBound)? {
            let generation = client.lookup.generation
            return latest.withLock { found in
                if found.generation != generation { found = Bucket.look(client, rule, key, plan, generation) }
                return found.bucket
            }
        }

        private static func look(
            _ client: MillraceClient, _ rule: String, _ key: String, _ plan: String?, _ generation: Int
        ) -> Found {
            guard let (bucket, drift) = client.lookup.bucket(rule: rule, key: key, plan: plan) else {
                return Found(generation: generation, bucket: nil)
            }
            return Found(generation: generation, bucket: (bucket, drift))
        }
    }

    /// A handle for a key that is asked for again and again.
    public func bucket(_ rule: String, key: String) -> Bucket { bucket(rule, key: key, plan: nil) }

    /// A handle whose requests name a plan.
    public func bucket(_ rule: String, key: String, plan: String?) -> Bucket {
        Bucket(client: self, rule: rule, key: key, plan: plan)
    }
}
