import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceSlots
import Synchronization
import TestSupport
import Testing

@testable import MillraceClient

/// `withSlot` with real nodes.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct SlotTests {
    /// How many work at the same time, and how many did at most.
    private final class Crowd: Sendable {
        private let state = Mutex((now: 0, most: 0, total: 0))

        func work(for time: Duration) async throws {
            state.withLock { state in
                state.now += 1
                state.total += 1
                state.most = max(state.most, state.now)
            }
            defer { state.withLock { $0.now -= 1 } }
            try await Task.sleep(for: time)
        }

        var most: Int { state.withLock { $0.most } }
        var total: Int { state.withLock { $0.total } }
        var now: Int { state.withLock { $0.now } }
    }

    private func rule(_ slots: Int, lease: Int64 = 30 * second) throws -> Rule {
        try Rule(name: "render", limit: .unlimited).limiting(to: Concurrency(slots: slots, lease: lease))
    }

    @Test("Twelve callers in two processes share three slots")
    func limits() async throws {
        try await TestCluster.with([rule(3)]) { cluster in
            try await withClient(of: cluster) { one in
                try await withClient(of: cluster) { other in
                    let crowd = Crowd()
                    try await withThrowingTaskGroup(of: Void.self) { group in
                        for i in 0..<12 {
                            group.addTask {
                                try await (i % 2 == 0 ? one : other).withSlot("render", key: "gpu") { _ in
                                    try await crowd.work(for: .milliseconds(50))
                                }
                            }
                        }
                        try await group.waitForAll()
                    }
                    #expect(crowd.total == 12 && crowd.most <= 3)
                }
            }
        }
    }

    @Test("The next caller of a process gets the same slot without asking, and another process gets it when it waits")
    func keptSlot() async throws {
        try await TestCluster.with([rule(1)]) { cluster in
            try await withClient(of: cluster) { one in
                try await withClient(of: cluster) { other in
                    // A busy machine may take longer than the slot is kept.
                    let isKept = try await eventually {
                        let first = try await one.withSlot("render", key: "gpu") { $0.generation }
                        return try await one.withSlot("render", key: "gpu") { $0.generation } == first + 1
                    }
                    #expect(isKept)
                    let last = try await one.withSlot("render", key: "gpu") { $0.generation }
                    let next = try await other.withSlot("render", key: "gpu", within: .seconds(20)) { $0.generation }
                    #expect(next > last)
                }
            }
        }
    }

    @Test("A process that always has work gives its slot to another one that waits already")
    func fairness() async throws {
        try await TestCluster.with([rule(1)]) { cluster in
            try await withClient(of: cluster) { busy in
                try await withClient(of: cluster) { other in
                    let crowd = Crowd()
                    let first = Task {
                        try await other.withSlot("render", key: "gpu") { _ in try await crowd.work(for: .seconds(600)) }
                    }
                    _ = try await eventually { crowd.now == 1 }
                    let work = Task {
                        while true {
                            try await busy.withSlot("render", key: "gpu") { _ in
                                try await Task.sleep(for: .milliseconds(2))
                            }
                        }
                    }
                    try await Task.sleep(for: .milliseconds(100))
                    let second = Task {
                        try await other.withSlot("render", key: "gpu", within: .seconds(60)) { _ in true }
                    }
                    try await Task.sleep(for: .milliseconds(100))
                    first.cancel()
                    #expect(try await second.value)
                    work.cancel()
                    _ = await (first.result, work.result)
                }
            }
        }
    }

    @Test("Work with a slot that is lost is cancelled, and a slot is given back once")
    func heldSlot() async throws {
        let ends = Mutex(0)
        let slot = MillraceClient.Slot(number: 0, generation: 1)
        let kept = MillraceClient.HeldSlot(slot) { ends.withLock { $0 += 1 } }
        #expect(try await kept.work { "done" } == "done")
        kept.end()
        #expect(ends.withLock { $0 } == 1)

        let crowd = Crowd()
        let keeper = Task {
            while crowd.now == 0 { try await Task.sleep(for: .milliseconds(1)) }
            throw MillraceClientError(.slotLost, "no node could renew it")
        }
        let lost = MillraceClient.HeldSlot(slot, keeper: keeper) { ends.withLock { $0 += 1 } }
        let work = Task { try await lost.work { try await crowd.work(for: .seconds(600)) } }
        let error = await #expect(throws: MillraceClientError.self) { try await work.value }
        #expect(error?.code == .slotLost && ends.withLock { $0 } == 2)
    }

    @Test("Without a free slot in time, the call throws; a cancelled caller leaves the queue")
    func noSlot() async throws {
        try await TestCluster.with([rule(1)]) { cluster in
            try await withClient(of: cluster) { client in
                let crowd = Crowd()
                let first = Task {
                    try await client.withSlot("render", key: "gpu") { _ in try await crowd.work(for: .seconds(600)) }
                }
                _ = try await eventually { crowd.now == 1 }
                for time in [Duration.zero, .milliseconds(100)] {
                    let error = await #expect(throws: MillraceClientError.self) {
                        try await client.withSlot("render", key: "gpu", within: time) { _ in }
                    }
                    #expect(error?.code == .noFreeSlot)
                }
                let second = Task { try await client.withSlot("render", key: "gpu") { _ in } }
                second.cancel()
                first.cancel()
                _ = await first.result
                _ = await second.result
                // The slot is free although both were cancelled.
                try await client.withSlot("render", key: "gpu") { slot in #expect(slot.number == 0) }
                let error = await #expect(throws: MillraceClientError.self) {
                    try await client.withSlot("unknown", key: "gpu") { _ in }
                }
                #expect(error?.code == .unknownRule)
            }
        }
    }

    @Test("Work goes on when a node stops, and is cancelled in time when all do")
    func nodesStop() async throws {
        try await TestCluster.with([rule(2, lease: 15 * second)]) { cluster in
            try await withClient(of: cluster) { client in
                let crowd = Crowd()
                let work = Task {
                    try await client.withSlot("render", key: "gpu") { _ in try await crowd.work(for: .seconds(600)) }
                }
                _ = try await eventually { crowd.now == 1 }
                let node = try #require(try await client.driver.withRuntime { $0.currentNode })
                let index = Int(node.node.rawValue) - 1
                await cluster.stopNode(index)
                try await Task.sleep(for: .seconds(17))
                #expect(crowd.now == 1)
                for other in 0..<3 where other != index { await cluster.stopNode(other) }
                let error = await #expect(throws: MillraceClientError.self) { try await work.value }
                #expect(error?.code == .slotLost && crowd.now == 0)
            }
        }
    }

    @Test("A caller that waits gets its slot from the next node when its own stops")
    func waiterMoves() async throws {
        try await TestCluster.with([rule(1)]) { cluster in
            try await withClient(of: cluster) { client in
                let held = try await client.takeSlot("render", key: "gpu")
                let waiter = Task { try await client.withSlot("render", key: "gpu") { $0.generation } }
                try await Task.sleep(for: .milliseconds(100))
                let node = try #require(try await client.driver.withRuntime { $0.currentNode })
                await cluster.stopNode(Int(node.node.rawValue) - 1)
                held.end()
                #expect(try await waiter.value > held.slot.generation)
            }
        }
    }

    @Test("After a rule was lowered, a process passes no slot on while others fill the new limit")
    func lowered() async throws {
        try await TestCluster.with(nodes: 1, [rule(2)]) { cluster in
            try await withClient(of: cluster) { client in
                let first = try await client.takeSlot("render", key: "gpu")
                let other = try await client.takeSlot("render", key: "gpu")
                try await cluster.put([rule(1), Rule(name: "new", limit: Limit(tokens: 1, per: second, burst: 1))])
                #expect(try await eventually { (try? await client.peek("new", key: "k")) != nil })
                first.end()
                let error = await #expect(throws: MillraceClientError.self) {
                    try await client.withSlot("render", key: "gpu", within: .zero) { _ in }
                }
                #expect(error?.code == .noFreeSlot)
                other.end()
            }
        }
    }
}
