import MillraceBasics
import MillraceClusterState
import TestSupport
import Testing

struct LimitTagsTests {
    @Test(arguments: 0..<4 as Range<UInt64>) func countsAgreeWithAPlainList(seed: UInt64) throws {
        let rule = LimitTag.limit(ofRule: 7)
        let all: [LimitTag] =
            [.none]
            + [rule, 9].flatMap { limit in (2...3).map { LimitTag(limit: limit, emissionInterval: $0, unit: 1) } }
        var random = SplitMix64(seed: seed)
        var tags = LimitTags()
        var keys: [(tag: LimitTag, index: UInt32)] = []
        var next = all[0]
        for _ in 0..<500 {
            if random.below(12) >= keys.count {
                if random.below(3) == 0 { next = all[random.below(all.count)] }
                keys.append((next, tags.add(next)))
            } else {
                let key = keys.remove(at: random.below(keys.count))
                if random.below(2) == 0 { tags.remove(key.tag) } else { tags.remove(key.index) }
            }
            let expected: [Int] = all.map { tag in
                keys.count { tag.limit == rule ? $0.tag.limit == rule : $0.tag == tag }
            }
            let counted: [Int] = all.map(tags.keys(of:))
            let hasUntagged: Bool = expected[0] > 0
            let areFound: Bool = keys.allSatisfy { tags[$0.index] == $0.tag }
            try #require(counted == expected)
            try #require(tags.hasUntagged == hasUntagged)
            try #require(areFound)
        }
    }
}
