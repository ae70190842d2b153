import MillraceLimiterCore

/// The descriptors of a ``Domain`` in a form that finds the limit of a request with a few look-ups.
///
/// It follows the rules of envoyproxy/ratelimit. Each entry of the request goes one level down. It takes the descriptor
/// with its exact value, or else the first pattern that matches, or else the descriptor without a value. Only a limit
/// at the last entry counts.
public struct DescriptorTree: Sendable {
    /// A key and a value of a request. Envoy describes each request by a list of them.
    public struct Entry: Sendable {
        public var key: String
        public var value: String

        public init(key: String, value: String) {
            self.key = key
            self.value = value
        }
    }

    /// A limit that applies to a request.
    public struct Match: Sendable {
        public var limit: DescriptorLimit
        /// The key of its bucket within the rule, built from the entries' values.
        public var key: BucketKey
        /// Whether requests with other values have the same key.
        public var isShared: Bool = false
    }

    private struct Step: Hashable {
        var parent: Int?
        var key: ByteText
        var value: ByteText
    }

    /// How the limits count that requests bring. The domain's own limits count as their rules say.
    public let counting: Counting
    private let descriptors: [Descriptor]
    private let children: [Step: Int]
    /// The children with patterns by their parents and keys, in the order of the file.
    private let patterns: [Step: [(pattern: Pattern, child: Int)]]
    /// The children with a star in their keys, by their parents. These patterns are for a whole `key_value`.
    private var keyPatterns: [Int?: [(pattern: Pattern, child: Int)]] = [:]

    public init(_ domain: Domain) {
        counting = domain.counting ?? .standard
        descriptors = domain.descriptors
        var children: [Step: Int] = [:]
        var patterns: [Step: [(Pattern, Int)]] = [:]
        for (i, descriptor) in domain.descriptors.enumerated() {
            var step = Step(
                parent: descriptor.parent, key: ByteText(descriptor.key), value: ByteText(descriptor.value))
            children[step] = children[step] ?? i
            if descriptor.hasKeyPattern {
                let text = descriptor.value.isEmpty ? descriptor.key : descriptor.key + "_" + descriptor.value
                keyPatterns[descriptor.parent, default: []].append((Pattern(text), i))
            }
            guard descriptor.isPattern else { continue }
            step.value = ByteText("")
            patterns[step, default: []].append((Pattern(descriptor.value), i))
        }
        self.children = children
        self.patterns = patterns
    }

    /// Whether it was made of a copy of this domain. Equal domains will not do: equal strings may be different keys.
    func isMade(of domain: Domain) -> Bool {
        counting == domain.counting ?? .standard && descriptors.sharesMemory(with: domain.descriptors)
    }

    /// The limit for a request with these entries; nil if it has none.
    public func match(_ entries: [Entry]) -> Match? {
        var place: Int?
        var key = BucketKey()
        var isShared: Bool = false
        for entry in entries {
            guard let child = child(of: place, for: entry) else { return nil }
            if !keyPatterns.isEmpty, descriptors[child].hasKeyPattern { key.append(entry.key) }
            key.append(descriptors[child].sharesBucket ? descriptors[child].value : entry.value)
            isShared = isShared || descriptors[child].sharesBucket
            place = child
        }
        guard let place, let limit = descriptors[place].limit else { return nil }
        return Match(limit: limit, key: key, isShared: isShared)
    }

    /// The limit for entries that have no order, as in the names of Envoy's quotas; nil if it has none.
    ///
    /// If several orders match, the first match in the file wins.
    public func match(unordered entries: [Entry]) -> Match? { order(entries, below: nil).flatMap { match($0) } }

    /// Finds an order in which the entries form a path down the tree. No descriptor is visited twice: if several
    /// entries match a key pattern, only the one with the lowest key is tried.
    private func order(_ entries: [Entry], below parent: Int?) -> [Entry]? {
        if entries.isEmpty { return [] }
        let steps = entries.indices.compactMap { i in child(of: parent, for: entries[i]).map { (child: $0, entry: i) } }
        var visited: Int?
        for step in steps.sorted(by: { ($0.child, entries[$0.entry].key) < ($1.child, entries[$1.entry].key) })
        where step.child != visited {
            visited = step.child
            var others = entries
            let entry = others.remove(at: step.entry)
            if let rest = order(others, below: step.child) { return [entry] + rest }
        }
        return nil
    }

    private func child(of parent: Int?, for entry: Entry) -> Int? {
        var step = Step(parent: parent, key: ByteText(entry.key), value: ByteText(entry.value))
        // Without a value, the step would find the descriptor for all values, which comes last.
        if !entry.value.isEmpty, let exact = children[step] { return exact }
        step.value = ByteText("")
        var fitting = patterns.isEmpty ? nil : patterns[step]?.first { $0.pattern.matches(entry.value) }?.child
        if !keyPatterns.isEmpty,
            let other = keyPatterns[parent]?.first(where: { $0.pattern.matches(entry.key + "_" + entry.value) })
        {
            fitting = min(other.child, fitting ?? .max)
        }
        return fitting ?? children[step]
    }

    /// Removes the limits that others in the same request replace. Where there is no limit, nothing can be replaced.
    public static func removeReplaced(_ matches: inout [Match?]) {
        let replaced = matches.flatMap { $0?.limit.replaces ?? [] }
        guard !replaced.isEmpty else { return }
        for (i, match) in matches.enumerated() {
            if let limit = match?.limit, limit.amount != .unlimited, replaced.contains(limit.name) { matches[i] = nil }
        }
    }
}
