import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

private func at(_ milliseconds: Int64) -> ClockTime { ClockTime(ns: milliseconds * 1_000_000) }

@Suite struct RecordingRegistryTests {
    @Test("Nodes record as long as somebody asks, and begin anew for everybody who comes")
    func story() {
        var registry = RecordingRegistry()
        #expect(registry.tick(now: at(0)) == RecordingRegistry.Work())
        #expect(registry.collect(.init(id: 1, sampled: 5), now: at(0)).isEmpty)
        var work = registry.tick(now: at(0))
        #expect(
            work.order == .begin(sampled: 5) && work.question == .wanted(.init(id: 1, sampled: 5)) && work.takesBatch)
        work = registry.tick(now: at(50))
        #expect(work == RecordingRegistry.Work())
        #expect(registry.tick(now: at(100)).takesBatch)
        registry.add([1], of: NodeID(1))
        registry.want(.init(id: 1, sampled: 9), at: NodeID(2), now: at(150))
        #expect(registry.listeners == [NodeID(2)])
        #expect(registry.tick(now: at(150)).order == .begin(sampled: 9))
        registry.want(.init(id: 1, sampled: 9), at: NodeID(2), now: at(200))
        #expect(registry.tick(now: at(200)).order == nil)
        #expect(registry.collect(.init(id: 1, sampled: 5), now: at(1_000)) == [.init(node: NodeID(1), batch: [1])])
        #expect(registry.tick(now: at(1_000)).question != nil)
        // The other one has gone, and then this one.
        #expect(registry.tick(now: at(4_000)).order == nil)
        #expect(registry.listeners.isEmpty)
        #expect(registry.tick(now: at(4_500)).order == .end)
        #expect(registry.tick(now: at(4_600)) == RecordingRegistry.Work())
    }

    @Test("A recording that follows another one at once begins anew")
    func backToBack() {
        var (own, other) = (RecordingRegistry(), RecordingRegistry())
        for id in 1...2 as ClosedRange<UInt64> {
            let request = RecordingRequest(id: id, sampled: 5)
            #expect(own.collect(request, now: at(0)).isEmpty)
            let work = own.tick(now: at(0))
            #expect(work.order == .begin(sampled: 5) && work.question == .wanted(request))
            own.add([1], of: NodeID(1))
            other.want(request, at: NodeID(1), now: at(0))
            #expect(other.tick(now: at(0)).order == .begin(sampled: 5))
        }
    }

    @Test("Batches that nobody fetches are lost beyond the limit, and nobody keeps what nobody wants")
    func maximumBytes() {
        var registry = RecordingRegistry()
        registry.add([1], of: NodeID(1))
        #expect(registry.collect(.init(id: 1, sampled: 1), now: at(0)).isEmpty)
        let half = [UInt8](repeating: 0, count: RecordingRegistry.maximumBytes / 2)
        for batch in [half, half, [1]] { registry.add(batch, of: NodeID(1)) }
        #expect(registry.collect(.init(id: 1, sampled: 1), now: at(0)).count == 2)
        registry.add([1], of: NodeID(1))
        #expect(registry.collect(.init(id: 1, sampled: 1), now: at(0)).count == 1)
        for node in 0...UInt32(Watch.maximumNodes) {
            registry.want(.init(id: 1, sampled: 1), at: NodeID(node + 1), now: at(0))
        }
        #expect(registry.listeners.count == Watch.maximumNodes)
    }

    @Test("Messages survive their encoding, and others are refused")
    func messages() throws {
        for message in [RecordingMessage.wanted(.init(id: 1, sampled: 7)), .batch([1, 2]), .batch([])] {
            #expect(try RecordingMessage(decoding: message.bytes[...]) == message)
            #expect(RecordingMessage.isOne(message.bytes[...]) && !WatchMessage.isOne(message.bytes[...]))
        }
        let tooLong = RecordingMessage.batch([UInt8](repeating: 0, count: RecordingMessage.maximumBatchBytes + 1))
        for bytes in [[0x52], [0x52, 2], [0x52, 0, 1], [0x57, 0], tooLong.bytes] {
            #expect(throws: (any Error).self) { try RecordingMessage(decoding: bytes[...]) }
        }
    }
}
