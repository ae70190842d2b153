import MillracePeerTransport
import MillraceWire
import NIOCore
import Testing

@Suite("Output for embedded clients")
struct ClientOutputTests {
    /// Takes all writes out, and returns the frames.
    private func frames(_ output: inout ClientOutput) throws -> [Frame] {
        var decoder = FrameDecoder(maximumFrameBytes: 1 << 24)
        var frames: [Frame] = []
        while let batch = output.next() {
            #expect(batch.bytes.readableBytes <= ClientOutput.batchBytes)
            batch.bytes.withUnsafeReadableBytes { decoder.append($0) }
            while let frame = try decoder.next() { frames.append(frame) }
        }
        #expect(output.count == 0 && output.ownBytes == 0 && decoder.buffered == 0)
        return frames
    }

    @Test("Messages stay in order, whether a part of them is shared or not")
    func order() throws {
        var output = ClientOutput()
        let sizes = [
            (3, 0), (1, ClientOutput.minimumSharedBytes - 1), (1, ClientOutput.minimumSharedBytes), (90_000, 0), (0, 0),
            (2, 100_000), (2, 100_000), (5, 0),
        ]
        var own = 0
        for (i, (message, rest)) in sizes.enumerated() {
            output.append(
                [UInt8](repeating: UInt8(i), count: message),
                sharing: ByteBuffer(repeating: UInt8(100 + i), count: rest))
            own += 5 + message + (rest < ClientOutput.minimumSharedBytes ? rest : 0)
        }
        #expect(output.ownBytes == own)
        #expect(output.count == sizes.reduce(0) { $0 + 5 + $1.0 + $1.1 })
        let bodies = try frames(&output).map { Array($0.body) }
        let expected = sizes.enumerated().map { i, size in
            [UInt8](repeating: UInt8(i), count: size.0) + [UInt8](repeating: UInt8(100 + i), count: size.1)
        }
        #expect(bodies == expected)
    }
}
