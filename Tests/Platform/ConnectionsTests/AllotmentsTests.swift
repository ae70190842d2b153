import TestSupport
import Testing

@testable import MillraceConnections

@Suite struct AllotmentsTests {
    @Test func sharesUpToTheLimit() {
        var allotments = Allotments(maximumBytes: 100)
        #expect(allotments.set(1, to: 60) == .granted)
        #expect(allotments.set(2, to: 40) == .granted)
        #expect(allotments.total == 100)
        #expect(allotments.set(2, to: 41) == .grantedInstead(of: 1), "the largest allotment is removed")
        #expect(allotments.total == 41)
    }

    @Test func requestsLargerThanAllSharesAreRefused() {
        var allotments = Allotments(maximumBytes: 100)
        #expect(allotments.set(1, to: 50) == .granted)
        #expect(allotments.set(2, to: 51) == .refused)
        #expect(allotments.set(3, to: 101) == .refused)
        #expect(allotments.set(4, to: .max) == .refused)
        #expect(allotments.total == 50)
    }

    @Test func theNewestOfEqualsLoses() {
        var allotments = Allotments(maximumBytes: 100)
        for number: UInt64 in 1...4 { #expect(allotments.set(number, to: 25) == .granted) }
        #expect(allotments.set(5, to: 25) == .refused)
        #expect(allotments.set(5, to: 10) == .grantedInstead(of: 4))
    }

    @Test func aShareThatShrinksMakesRoom() {
        var allotments = Allotments(maximumBytes: 100)
        _ = allotments.set(1, to: 100)
        _ = allotments.set(1, to: 30)
        #expect(allotments.set(2, to: 70) == .granted)
        _ = allotments.set(1, to: 0)
        _ = allotments.set(2, to: 0)
        #expect(allotments.count == 0 && allotments.total == 0)
    }

    /// Even if hundreds of connections take as much as they can, there is room for small requests.
    @Test func smallRequestsAlwaysFit() {
        var allotments = Allotments(maximumBytes: 64 << 20)
        for number: UInt64 in 1...1000 { _ = allotments.set(number, to: 4 << 20) }
        for number: UInt64 in 2000...3000 { #expect(allotments.set(number, to: 60 << 10) != .refused) }
        #expect(allotments.total <= allotments.maximumBytes)
    }

    /// Compares the allotments with a simple list on random changes.
    @Test func agreesWithAList() {
        var random = Mutator(corpus: [""], words: [], seed: 1)
        var allotments = Allotments(maximumBytes: 1000)
        var list: [(number: UInt64, bytes: Int)] = []
        for _ in 0..<20_000 {
            let (number, bytes) = (UInt64(random.below(40)), random.below(4) * random.below(60))
            list.removeAll { $0.number == number }
            var expected = Allotments.Outcome.granted
            if bytes > 0 {
                list.append((number, bytes))
                if list.reduce(0, { $0 + $1.bytes }) > 1000 {
                    let largest = list.max { ($0.bytes, $0.number) < ($1.bytes, $1.number) }!.number
                    list.removeAll { $0.number == largest }
                    expected = largest == number ? .refused : .grantedInstead(of: largest)
                }
            }
            #expect(allotments.set(number, to: bytes) == expected)
            #expect(allotments.count == list.count)
        }
        #expect(allotments.total == list.reduce(0) { $0 + $1.bytes })
    }
}
