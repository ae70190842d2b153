import MillraceDescriptors
import Testing

/// How a request finds its limit: the rules of envoyproxy/ratelimit, one test for each.
@Suite struct MatchingTests {
    /// A tree from lines such as `user=vip: 10`. Two spaces of indentation are one level. What follows the colon is the
    /// rule's name; without it there is no limit.
    static func tree(_ text: String) -> DescriptorTree {
        var descriptors: [Descriptor] = []
        var parents: [Int] = []
        for line in text.split(separator: "\n") {
            let level = line.prefix { $0 == " " }.count / 2
            let parts = line.dropFirst(level * 2).split(separator: ": ")
            let entry = parts[0].split(separator: "=", maxSplits: 1)
            parents = Array(parents.prefix(level))
            descriptors.append(
                Descriptor(
                    parent: parents.last, key: String(entry[0]), value: entry.count > 1 ? String(entry[1]) : "",
                    limit: parts.count > 1 ? DescriptorLimit(.rule(String(parts[1]))) : nil))
            parents.append(descriptors.count - 1)
        }
        return DescriptorTree(Domain(name: "web", descriptors: descriptors))
    }

    /// The rule for entries such as `["user=vip"]`.
    static func rule(_ entries: [String], in tree: DescriptorTree) -> String? {
        guard case .rule(let name) = match(entries, in: tree)?.limit.amount else { return nil }
        return name
    }

    static func match(_ entries: [String], in tree: DescriptorTree) -> DescriptorTree.Match? {
        tree.match(
            entries.map { entry in
                let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                return DescriptorTree.Entry(key: String(parts[0]), value: parts.count > 1 ? String(parts[1]) : "")
            })
    }

    @Test func entriesWithoutAnOrderFindTheirPlace() {
        func rule(_ keys: [String]) -> String? {
            let tree = Self.tree("a\n  c: ac\nb: b\n  a: ba\n    c: bac\nd: d")
            let match = tree.match(unordered: keys.map { DescriptorTree.Entry(key: $0, value: "1") })
            guard case .rule(let name) = match?.limit.amount else { return nil }
            return name
        }
        #expect(rule(["c", "a"]) == "ac" && rule(["a", "c"]) == "ac")
        // The first descriptor leads nowhere, and the second one does.
        #expect(rule(["a", "b"]) == "ba" && rule(["c", "a", "b"]) == "bac")
        #expect(rule(["a"]) == nil && rule(["b", "c"]) == nil && rule(["b", "d"]) == nil && rule([]) == nil)
    }

    @Test func theExactValueComesBeforePatternsAndTheKeyAlone() {
        let tree = Self.tree("user: all\nuser=v*: pattern\nuser=vip: exact")
        #expect(Self.rule(["user=vip"], in: tree) == "exact")
        #expect(Self.rule(["user=vera"], in: tree) == "pattern")
        #expect(Self.rule(["user=adam"], in: tree) == "all")
        #expect(Self.rule(["group=vip"], in: tree) == nil)
    }

    @Test func aStarInAKeyMatchesKeyAndValue() {
        let tree = Self.tree("user=a*: a\nuser*: any\nuser=b*: b\nuser=vip: vip\nuser: all\nx*y=1: x")
        let rules = ["user=a", "user=b", "user=vip", "username=c", "use=r", "xay=1", "xay=2"].map {
            Self.rule([$0], in: tree)
        }
        #expect(rules == ["a", "any", "vip", "any", nil, "x", nil])
        #expect(Self.match(["user=c"], in: tree)?.key.bytes != Self.match(["username=c"], in: tree)?.key.bytes)
    }

    /// There are 16! orders.
    @Test func patternsOfKeysAreNotTriedInEveryOrder() {
        let tree = Self.tree((0..<15).map { String(repeating: "  ", count: $0) + "*: r" }.joined(separator: "\n"))
        let entries = (0..<16).map { DescriptorTree.Entry(key: "k\($0)", value: "v") }
        #expect(tree.match(unordered: entries) == nil && tree.match(unordered: Array(entries[1...])) != nil)
    }

    @Test func theFirstPatternThatFitsCounts() {
        #expect(Self.rule(["path=/a/b"], in: Self.tree("path=/a*: first\npath=/a/b*: second")) == "first")
        #expect(Self.rule(["path=/a/b"], in: Self.tree("path=/a/b*: second\npath=/a*: first")) == "second")
    }

    @Test func aLimitCountsOnlyAtTheLastEntry() {
        let tree = Self.tree("a: one\n  b: two")
        #expect(Self.rule(["a=1"], in: tree) == "one")
        #expect(Self.rule(["a=1", "b=2"], in: tree) == "two")
        #expect(Self.rule(["a=1", "b=2", "c=3"], in: tree) == nil)
        #expect(Self.rule(["a=1", "c=3"], in: tree) == nil)
        #expect(Self.rule(["b=2"], in: tree) == nil)
        #expect(Self.rule([], in: tree) == nil)
    }

    @Test func theSearchNeverGoesBack() {
        // The exact value is a dead end for "b", although the key alone would have one.
        let tree = Self.tree("a=1\n  c: dead end\na\n  b: behind")
        #expect(Self.rule(["a=1", "b=2"], in: tree) == nil)
        #expect(Self.rule(["a=2", "b=2"], in: tree) == "behind")
    }

    @Test func aDescriptorWithoutALimitExemptsItsRequests() {
        #expect(Self.rule(["user=admin"], in: Self.tree("user: all\nuser=admin")) == nil)
    }

    @Test func keysAndValuesCannotBeConfused() {
        let tree = Self.tree("a_b=c: first\na=b_d: second")
        #expect(Self.rule(["a_b=c"], in: tree) == "first")
        #expect(Self.rule(["a=b_c"], in: tree) == nil)
        #expect(Self.rule(["a_b=d"], in: tree) == nil)
    }

    @Test func anEmptyValueIsAValueLikeOthers() {
        #expect(Self.rule(["user="], in: Self.tree("user: all\nuser=vip: exact")) == "all")
        #expect(Self.rule(["user="], in: Self.tree("user: all\nuser=*: pattern")) == "pattern")
    }

    @Test func textsAreComparedByTheirBytes() {
        let tree = Self.tree("user=caf\u{E9}: composed")
        #expect(Self.rule(["user=caf\u{E9}"], in: tree) == "composed")
        #expect(Self.rule(["user=cafe\u{301}"], in: tree) == nil)
    }

    @Test func eachValueHasItsOwnBucket() throws {
        let tree = Self.tree("user: all\n  path=/api/*: path")
        #expect(Self.match(["user=1"], in: tree)?.key.bytes == Array("1".utf8))
        #expect(Self.match(["user=1", "path=/api/x"], in: tree)?.key.bytes == Array("1/%2Fapi%2Fx".utf8))
    }

    @Test func aSharedPatternHasOneBucket() {
        let tree = DescriptorTree(
            Domain(
                name: "web",
                descriptors: [
                    Descriptor(
                        key: "path", value: "/api/*", limit: DescriptorLimit(.rule("api")), sharesBucket: true),
                    Descriptor(parent: 0, key: "user", limit: DescriptorLimit(.rule("user"))),
                ]))
        #expect(Self.match(["path=/api/x"], in: tree)?.key == Self.match(["path=/api/y"], in: tree)?.key)
        #expect(Self.match(["path=/api/x", "user=1"], in: tree)?.key.bytes == Array("%2Fapi%2F*/1".utf8))
    }

    @Test func aLimitReplacesOthersByName() {
        let tree = DescriptorTree(
            Domain(
                name: "web",
                descriptors: [
                    Descriptor(key: "all", limit: DescriptorLimit(.rule("all"), name: "general")),
                    Descriptor(key: "vip", limit: DescriptorLimit(.unlimited, name: "special", replaces: ["general"])),
                ]))
        var matches = [Self.match(["all=1"], in: tree), Self.match(["vip=1"], in: tree), nil]
        DescriptorTree.removeReplaced(&matches)
        #expect(matches.map { $0?.limit.name } == [nil, "special", nil])
        var alone = [Self.match(["all=1"], in: tree)]
        DescriptorTree.removeReplaced(&alone)
        #expect(alone.map { $0?.limit.name } == ["general"])
    }
}
