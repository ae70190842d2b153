import MillraceBasics
import MillraceConnections
import NIOCore
import TestSupport
import Testing

@testable import MillraceGRPCFrontend

@Suite struct FrameCutterTests {
    private let preface = [UInt8](repeating: 0, count: 24)

    private func frame(type: UInt8, length: Int) -> [UInt8] {
        [0, UInt8(length >> 8), UInt8(length & 0xff), type] + [UInt8](repeating: 0, count: 5 + length)
    }

    @Test func portionsEndWithWholeFramesHoweverTheyArrive() throws {
        for seed in FuzzRun("HTTP/2 portions", usually: 200) {
            var random = SplitMix64(seed: UInt64(seed))
            var stream = ByteBuffer(bytes: preface)
            var ends = [stream.writerIndex]
            for _ in 0..<8 {
                stream.writeBytes(
                    frame(type: UInt8(5 + random.below(250)), length: random.pick([0, 8, 3_000, 16_384])))
                ends.append(stream.writerIndex)
            }
            var (cutter, input) = (FrameCutter(), ByteBuffer())
            while stream.readableBytes > 0 {
                let count = min(stream.readableBytes, 1 + random.below(1 << 15) >> random.below(15))
                input.writeImmutableBuffer(stream.readSlice(length: count)!)
                while case let length = try cutter.takePortion(of: input, now: .distantPast), length > 0 {
                    input.moveReaderIndex(forwardBy: length)
                    #expect(ends.contains(input.readerIndex), "seed \(seed)")
                    #expect(length <= FrameCutter.portionBytes || length == 16_393, "seed \(seed)")
                }
            }
            #expect(input.readableBytes == 0, "seed \(seed)")
        }
    }

    @Test func settingsAndCancellationsUpToTheirLimit() throws {
        var cutter = FrameCutter()
        let settings = frame(type: 4, length: 6 * (GRPCServer.maximumCancellations / FrameCutter.settingCost - 1))
        let reset = frame(type: 3, length: 4)
        for bytes in [preface, settings] + Array(repeating: reset, count: FrameCutter.settingCost) {
            #expect(try cutter.takePortion(of: ByteBuffer(bytes: bytes), now: .distantPast) == bytes.count)
        }
        #expect(throws: Dismissal.excess) { try cutter.takePortion(of: ByteBuffer(bytes: reset), now: .distantPast) }
        let later = NIODeadline.distantPast + GRPCServer.cancellationPeriod
        #expect(try cutter.takePortion(of: ByteBuffer(bytes: reset), now: later) == reset.count)
    }
}
