import MillraceDescriptors
import Testing

@Suite struct RuleNameTests {
    @Test func plainNamesStayAsTheyAre() {
        #expect(Domain.ruleName(domain: "web", path: [("user", "")]) == "envoy.web.user")
        #expect(
            Domain.ruleName(domain: "web", path: [("user", "vip"), ("verb", "get")]) == "envoy.web.user_vip.verb_get")
    }

    @Test func changedNamesStayDifferent() {
        let paths: [[(key: String, value: String)]] = [
            [("path", "/a")], [("path", "-a")], [("path", "?a")], [("path", "/A")], [("path", "a.b")],
            [("path", "a"), ("b", "")], [("path", String(repeating: "x", count: 100))],
            [("path", String(repeating: "x", count: 101))],
        ]
        let names = paths.map { Domain.ruleName(domain: "web", path: $0) }
        #expect(Set(names).count == paths.count)
        #expect(names.allSatisfy { $0.utf8.count <= 64 })
        #expect(names[1] == "envoy.web.path_-a")
        #expect(names[0].hasPrefix("envoy.web.path_-a-"))
    }

    /// A token for the rules of one domain must not open another one.
    @Test func noDomainsPrefixBeginsAnother() {
        let domains = ["a", "a.b", "A", "a-b", "a/b", "web", String(repeating: "long", count: 60), "é"]
        for a in domains {
            for b in domains where a != b {
                #expect(!Domain.ruleNamePrefix(of: a).hasPrefix(Domain.ruleNamePrefix(of: b)))
            }
        }
    }
}
