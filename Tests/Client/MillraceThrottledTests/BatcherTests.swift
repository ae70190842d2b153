import MillraceThrottled
import Synchronization
import Testing

/// Many small requests are combined into one.
struct BatcherTests {
    @Test func aFullBatchIsSentAtOnce() async throws {
        let clock = ManualClock()
        let batches = Mutex<[[Int]]>([])
        let batcher = Batcher<Int, Int>(maximumCount: 3, within: .seconds(1), clock: clock) { requests in
            batches.withLock { $0.append(requests) }
            return requests.map { $0 * 10 }
        }
        let answers = try await withThrowingTaskGroup(of: Int.self) { group in
            for i in 1...3 { group.addTask { try await batcher.ask(i) } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(answers.sorted() == [10, 20, 30])
        #expect(batches.withLock { $0.count } == 1)
    }

    @Test func aSingleRequestIsSentWhenItsTimeIsOver() async throws {
        let clock = ManualClock()
        let batcher = Batcher<Int, Int>(maximumCount: 100, within: .seconds(1), clock: clock) { $0 }
        let one = Task { try await batcher.ask(1) }
        #expect(await eventually { clock.sleepers == 1 })
        clock.advance(by: .milliseconds(999))
        #expect(clock.sleepers == 1)
        clock.advance(by: .milliseconds(1))
        #expect(try await one.value == 1)
    }

    @Test func aCancelledRequestLeavesItsBatch() async throws {
        let clock = ManualClock()
        let batcher = Batcher<Int, Int>(maximumCount: 2, within: .seconds(1), clock: clock) { $0 }
        let gone = Task { try await batcher.ask(1) }
        #expect(await eventually { clock.sleepers == 1 })
        gone.cancel()
        await #expect(throws: CancellationError.self) { try await gone.value }
        async let two = batcher.ask(2)
        async let three = batcher.ask(3)
        #expect(try await [two, three] == [2, 3])
    }

    @Test func anErrorReachesEveryCaller() async {
        struct Broken: Error {}
        let broken = Batcher<Int, Int>(maximumCount: 1, within: .seconds(1)) { _ in throw Broken() }
        await #expect(throws: Broken.self) { try await broken.ask(1) }
        let short = Batcher<Int, Int>(maximumCount: 1, within: .seconds(1)) { _ in [] }
        await #expect(throws: Batcher<Int, Int>.WrongCount.self) { try await short.ask(1) }
    }
}
