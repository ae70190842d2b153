import Foundation
import MillraceLimiterCore
import Testing

@testable import MillraceClient

struct RuleLookupTests {
    /// Otherwise a client's first requests could fail as if it had been shut down.
    @Test func rulesThatAreKnownCanBeLookedUp() throws {
        let rules = [VersionedRule(rule: try rule("api", 5, burst: 5), version: 1)]
        let directory = RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: .standard)
        let missed = (0..<300).count { _ in
            let lookup = RuleLookup()
            Thread.detachNewThread { lookup.set(directory) }
            while lookup.directory == nil { sched_yield() }
            return lookup.bucket(rule: "api", key: "k") == nil
        }
        #expect(missed == 0)
    }
}
