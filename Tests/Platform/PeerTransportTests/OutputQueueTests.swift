import MillracePeerTransport
import MillraceWire
import NIOCore
import Testing

@Suite("Frames that wait for a slow connection")
struct OutputQueueTests {
    private var queue = OutputQueue()

    private func at(_ milliseconds: UInt64) -> NIODeadline { .uptimeNanoseconds(milliseconds * 1_000_000) }

    private func messages(in buffer: ByteBuffer?) -> [UInt8] {
        var decoder = FrameDecoder(maximumFrameBytes: 1 << 24)
        buffer?.withUnsafeReadableBytes { decoder.append($0) }
        var found: [UInt8] = []
        while let frame = try? decoder.next() { found.append(frame.body.first!) }
        return found
    }

    @Test("what has waited too long is dropped, whole frames at a time; the rest leaves in order")
    mutating func stale() {
        for i in 0..<100 as Range<UInt8> { queue.append(message: [i], at: at(UInt64(i) * 10)) }
        #expect(queue.frames == 100)
        #expect(queue.drop(before: at(950)) == 95)
        #expect(queue.frames == 5)
        var left: [UInt8] = []
        while let next = queue.next() { left += messages(in: next) }
        #expect(left == [95, 96, 97, 98, 99])
        #expect(queue.count == 0)
        queue.reclaim()
        queue.append(message: [7], at: at(1_000))
        #expect(messages(in: queue.next()) == [7])
        #expect(queue.next() == nil)
    }

    @Test("frames of one moment leave in few writes, each of limited size")
    mutating func batches() {
        let message = [UInt8](repeating: 1, count: 1_000)
        for _ in 0..<1_000 { queue.append(message: message, at: at(5)) }
        var writes = 0
        while let next = queue.next() {
            writes += 1
            #expect(next.readableBytes < OutputQueue.batchBytes + 1_005)
        }
        #expect(writes == 4)
    }
}
