import HTTPTypes
import HummingbirdCore
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations

/// Answers `GET /v1/key/find`: it looks for a key under all rules that the caller may see.
///
/// Reading a key's state takes an entry of the log. So it first asks the nodes which rules know the key, which takes
/// none.
struct KeySearch: Sendable {
    /// A rule, and a key that the caller may mean there.
    private struct Candidate: Sendable {
        let rule: Rule
        /// As the rule counts it.
        let key: [UInt8]
        var isOfVisitors: Bool = false
        var trace = KeyTrace()
    }

    /// How many states are read at a time.
    private static let maximumReads: Int = 256

    let routes: KeyRoutes

    func respond(_ target: RequestTarget, _ head: HTTPRequest, for caller: Caller) async throws -> Response {
        try caller.needSomeKeyChanges()
        if let other = target.query.first(where: { $0.name != "key" }) {
            throw AdminRoutes.unknownParameter(other.name, possible: "'key'")
        }
        guard target.query.count == 1 else {
            throw Problem.malformed(
                "the request must name one key", remedy: "add a header field such as 'Millrace-Key: ann'")
        }
        try KeyRoutes.check(key: target.key)
        try await routes.control.needToCatchUp()
        let candidates: [Candidate] = await candidates(for: target.key, seenBy: caller)
        let findings: KeyFindings = await routes.control.traces(of: candidates.map { ($0.rule.name, $0.key) })
        let known: [Candidate] = await known(among: candidates, by: findings.traces)
        let isInURL: Bool = !RequestTarget.fields.contains { head.headerFields.contains($0.field) }
        if isInURL, let secret = known.first(where: { $0.key != target.key && KeyFingerprint.isFingerprint($0.key) }) {
            throw KeyRoutes.credentialInURL(ofRule: secret.rule.name, named: KeyText.text(of: secret.key))
        }
        let matches: [KeyMatches.Match] = try await matches(of: known, for: caller)
        return try await routes.rendering.run(for: caller) {
            AdminRoutes.ok(encoding: KeyMatches(matches: matches, isIncomplete: !findings.isComplete))
        }
    }

    /// An address may be a key as it is written, or stand for a proxy's visitors from there. Trials refuse nobody.
    private func candidates(for key: [UInt8], seenBy caller: Caller) async -> [Candidate] {
        let (fingerprint, isAddress): ([UInt8], Bool) = (KeyFingerprint.name(of: key), Visitor.range(in: key) != nil)
        let rules: [Rule] = await routes.control.rules().map(\.rule)
        return rules.filter { $0.tries == nil && caller.seesKeyChanges(ofRule: $0.name) }.flatMap { rule in
            let visitor: String? = isAddress ? Visitor.key(meantBy: key, in: rule) : nil
            let own = Candidate(rule: rule, key: rule.hasSecretKeys ? fingerprint : key)
            return visitor.map { [own, Candidate(rule: rule, key: Array($0.utf8), isOfVisitors: true)] } ?? [own]
        }
    }

    /// The candidates that have a trace, or that somebody has changed.
    private func known(among candidates: [Candidate], by traces: [KeyTrace]) async -> [Candidate] {
        let names = Set<[UInt8]>(candidates.map(\.key))
        let changes: [String: [PastKeyChange]] = Dictionary(
            grouping: await routes.control.keyChanges().filter { names.contains($0.key) }, by: \.rule)
        return zip(candidates, traces).compactMap { candidate, trace in
            let wasChanged: Bool = changes[candidate.rule.name]?.contains { $0.key == candidate.key } == true
            var traced: Candidate = candidate
            traced.trace = trace
            return trace.isBlank && !wasChanged ? nil : traced
        }
    }

    /// The last refusal decides the order. Then come the rules in which nothing is left, and those with customers.
    private func matches(of known: [Candidate], for caller: Caller) async throws -> [KeyMatches.Match] {
        var states: [KeyStatus?] = Array(repeating: nil, count: known.count)
        try await withThrowingTaskGroup(of: (place: Int, state: KeyStatus).self) { group in
            for (place, candidate) in known.enumerated() {
                if place >= Self.maximumReads, let read = try await group.next() { states[read.place] = read.state }
                group.addTask { (place, try await state(of: candidate, for: caller)) }
            }
            for try await read in group { states[read.place] = read.state }
        }
        func rank(_ place: Int) -> (Int64, Int, Int, Int) {
            let isSpent: Bool =
                states[place]?.remaining == 0 || states[place]?.slots.map { $0.held >= $0.limit } == true
            let refusedAt: Int64 = known[place].trace.refusals?.latest.ns ?? .min
            return (refusedAt, isSpent ? 1 : 0, known[place].rule.hasAccounts ? 1 : 0, -place)
        }
        return known.indices.sorted { rank($0) > rank($1) }.compactMap { place in
            states[place].map {
                KeyMatches.Match(
                    rule: known[place].rule.name, key: KeyText.text(of: known[place].key),
                    isOfVisitors: known[place].isOfVisitors, state: $0)
            }
        }
    }

    private func state(of candidate: Candidate, for caller: Caller) async throws(Problem) -> KeyStatus {
        let request = KeyRequest(rule: candidate.rule.name, items: [KeyRequest.Item(key: candidate.key, action: .show)])
        guard case .done(let state?) = try await routes.submit(request, by: caller) else {
            throw .unavailable("the state of the key could not be read in time", remedy: "try again")
        }
        var status = KeyStatus(state)
        await routes.add(candidate.trace, of: candidate.key, inRule: candidate.rule.name, to: &status)
        return status
    }
}
