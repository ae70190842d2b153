import Testing

@testable import MillraceJudge

struct ChunkedListTests {
    @Test(arguments: [0..<0, 0..<1, 0..<300, 127..<129, 128..<128, 128..<256, 256..<300, 299..<300, 300..<300])
    func itChangesLikeAnArrayAndLeavesItsCopiesAlone(range: Range<Int>) {
        let original = ChunkedList(0..<300)
        for new in [[], [-1], Array(1_000..<1_200)] {
            var (list, array) = (original, Array(0..<300))
            list.replaceSubrange(range, with: new)
            array.replaceSubrange(range, with: new)
            list.append(-2)
            array.append(-2)
            (list[array.count / 2], array[array.count / 2]) = (-3, -3)
            #expect(Array(list) == array && list.firstIndex { $0 == -3 } == array.count / 2)
        }
        #expect(Array(original) == Array(0..<300))
    }
}
