@testable import MillraceClusterState
import MillraceDescriptors
import MillraceLimiterCore
import Raft
import Testing

/// A domain of Envoy's rate limit service comes and goes with its rules.
struct DomainTests {
    private static func rule(_ name: String, _ burst: Int64 = 1) -> Rule {
        try! Rule(name: name, limit: Limit(tokens: 1, per: 1_000_000_000, burst: burst))
    }

    /// A domain with a limit for each of these keys.
    private static func put(_ domain: String, _ keys: String..., burst: Int64 = 1) -> RuleChange {
        let names = keys.map { Domain.ruleName(domain: domain, path: [($0, "")]) }
        let descriptors = zip(keys, names).map { Descriptor(key: $0, limit: DescriptorLimit(.rule($1))) }
        return .putDomain(Domain(name: domain, descriptors: descriptors), rules: names.map { rule($0, burst) })
    }

    private func change(_ state: inout ReplicatedState, _ changes: RuleChange..., at index: LogIndex) -> String? {
        let request = RequestID(incarnation: 1, number: index)
        for case .done(request, let refusal) in state.apply(.rules(changes, request), at: index) { return refusal }
        return "not done"
    }

    private func names(_ state: borrowing ReplicatedState) -> [String] { state.rules.map(\.rule.name) }

    @Test("A new version of a domain replaces its rules, and no others")
    func replacing() {
        var state = ReplicatedState()
        #expect(change(&state, .put(Self.rule("api")), Self.put("web", "user", "path"), at: 1) == nil)
        #expect(change(&state, Self.put("web.eu", "user"), at: 2) == nil)
        let other = Domain.ruleName(domain: "web.eu", path: [("user", "")])
        #expect(names(state) == ["api", other, "envoy.web.path", "envoy.web.user"].sorted())
        #expect(change(&state, Self.put("web", "user", "verb"), at: 3) == nil)
        #expect(names(state) == ["api", other, "envoy.web.user", "envoy.web.verb"].sorted())
        #expect(state.domains.map(\.name) == ["web", "web.eu"])
        // The same limit keeps its buckets.
        #expect(state.rules.first { $0.rule.name == "envoy.web.user" }?.version == 1)
    }

    @Test("A domain goes with all its rules, even if one was deleted before")
    func deleting() {
        var state = ReplicatedState()
        _ = change(&state, .put(Self.rule("api")), Self.put("web", "user", "path"), at: 1)
        _ = change(&state, .delete("envoy.web.path"), at: 2)
        #expect(change(&state, .deleteDomain("web"), at: 3) == nil)
        #expect(names(state) == ["api"] && state.domains.isEmpty)
        #expect(change(&state, .deleteDomain("web"), at: 4) == "there is no domain 'web'")
    }

    @Test("A domain goes back to an earlier version together with its rules, also after a restart")
    func goingBack() throws {
        var state = ReplicatedState()
        _ = change(&state, Self.put("web", "user"), at: 1)
        _ = change(&state, Self.put("mail", "user"), at: 2)
        let before = (state.domains, state.rules.map(\.rule))
        _ = change(&state, Self.put("web", "path"), at: 3)
        _ = change(&state, Self.put("web", "verb"), .deleteDomain("mail"), at: 4)
        let after = (state.domains, state.rules.map(\.rule))
        var copy = try ReplicatedState(snapshot: state.snapshotAfterSwitch())
        #expect(copy.snapshot() == state.snapshot())
        #expect(change(&copy, .rollBack(to: 2, prefix: ""), at: 5) == nil)
        #expect(copy.domains == before.0 && copy.rules.map(\.rule) == before.1)
        #expect(change(&copy, .rollBack(to: 4, prefix: ""), at: 6) == nil)
        #expect(copy.domains == after.0 && copy.rules.map(\.rule) == after.1)
        #expect(change(&copy, .rollBack(to: 2, prefix: "envoy.mail."), at: 7) == nil)
        #expect(copy.domains.map(\.name) == ["mail", "web"])
        #expect(names(copy) == ["envoy.mail.user", "envoy.web.verb"])
    }

    @Test("A refused change leaves the domains as they were")
    func refusing() {
        var state = ReplicatedState()
        _ = change(&state, Self.put("web", "user"), at: 1)
        #expect(change(&state, Self.put("web", "path"), .delete("nothing"), at: 2) != nil)
        #expect(names(state) == ["envoy.web.user"])
        #expect(state.domains[0].ruleNames == ["envoy.web.user"])
    }

    @Test("There are at most so many domains")
    func tooMany() {
        var state = ReplicatedState()
        for i in 0..<Domain.maximumDomains { #expect(change(&state, Self.put("d\(i)"), at: UInt64(i + 1)) == nil) }
        #expect(change(&state, Self.put("one more"), at: 1_000)?.hasPrefix("there would be 257 domains") == true)
        #expect(state.domains.count == Domain.maximumDomains)
        // One change more than the history holds.
        #expect(change(&state, .deleteDomain("d0"), at: 1_001) == nil)
        #expect(change(&state, .rollBack(to: 0, prefix: ""), at: 1_002)?.hasSuffix("can come back is 1") == true)
        #expect(change(&state, .rollBack(to: 1, prefix: ""), at: 1_003) == nil)
        #expect(state.domains.map(\.name) == ["d0"])
    }

    @Test("Domains have a bounded size together")
    func tooLarge() {
        let long = String(repeating: "k", count: Descriptor.maximumTextBytes)
        let descriptors = (0..<2_000).map { _ in Descriptor(key: long, value: "") }
        var state = ReplicatedState()
        let one = descriptors.count * (long.utf8.count + 128)
        for i in 0..<Domains.maximumBytes / one {
            #expect(
                change(&state, .putDomain(Domain(name: "\(i)", descriptors: descriptors), rules: []), at: UInt64(i + 1))
                    == nil)
        }
        let refusal = change(&state, .putDomain(Domain(name: "x", descriptors: descriptors), rules: []), at: 100)
        #expect(refusal?.contains("and the maximum is \(Domains.maximumBytes)") == true)
    }

    @Test("The history has a change that touches no rule, and snapshots keep it", arguments: [Format.members, .newest])
    func history(format: Format) throws {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: format), at: 1)
        let (open, origin) = (Domain(name: "web", descriptors: []), ChangeOrigin(author: "ann", wallTimeMs: 7))
        let closed = Domain(name: "web", descriptors: [Descriptor(key: "user", limit: .init(.nothing(per: .hour)))])
        for (index, domain) in [(2, open), (3, closed)] as [(LogIndex, Domain)] {
            let request = RequestID(incarnation: 1, number: index)
            _ = state.apply(.rules([.putDomain(domain, rules: [])], request, by: origin), at: index)
        }
        let known: ChangeOrigin = format == .newest ? origin : .unknown
        let expected: [PastDomainChange] = [
            .init(version: 3, origin: known, before: open, after: closed),
            .init(version: 2, origin: known, before: nil, after: open),
        ]
        let restored = try ReplicatedState(snapshot: state.snapshotAfterSwitch()).domainChanges
        let changes = state.domainChanges
        #expect(changes == expected && restored == expected)
    }
}
