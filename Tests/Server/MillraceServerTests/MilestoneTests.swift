import Testing

@testable import MillraceServer

struct MilestoneTests {
    @Test("All waiting tasks continue once it is reached, and later ones do not wait")
    func reached() async {
        let milestone = Milestone()
        let waiting = (0..<10).map { _ in Task { await milestone.wait() } }
        milestone.reach()
        for task in waiting { #expect(await task.value) }
        milestone.reach()
        #expect(await milestone.wait())
        #expect(milestone.isReached)
    }

    @Test("A cancelled task stops waiting, whether it was cancelled before or after it began")
    func cancelled() async {
        let milestone = Milestone()
        for yields in 0..<20 {
            let task = Task { await milestone.wait() }
            for _ in 0..<yields { await Task.yield() }
            task.cancel()
            #expect(await task.value == false)
        }
        await milestone.wait(atMost: .milliseconds(1))
        #expect(!milestone.isReached)
    }

    @Test("Nobody waits for one that is abandoned")
    func abandoned() async {
        let milestone = Milestone()
        let waiting = (0..<10).map { _ in Task { await milestone.wait() } }
        milestone.abandon()
        for task in waiting { #expect(await task.value == false) }
        #expect(await milestone.wait() == false)
    }
}
