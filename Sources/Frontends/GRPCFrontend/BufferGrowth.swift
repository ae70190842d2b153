/// Estimates how far NIO's buffers for an HTTP/2 connection have grown. They never shrink.
struct BufferGrowth {
    /// What stays of each stream that was open at the busiest moment, in bytes.
    static let streamBytes = 256
    /// The memory that NIO's queues retain for each frame of the largest portion, in bytes.
    static let frameBytes = 128
    /// The memory that the write queue retains after it has been full, in bytes.
    static let stallBytes = 256 << 10

    /// The largest number of streams that were open at a time.
    var peakStreams = 0
    /// Whether answers have had to wait for the client to read.
    var hasStalled = false

    /// The memory that stays when all calls have ended, apart from the decoder's input.
    func keptBytes(after frames: FrameCutter) -> Int {
        peakStreams * Self.streamBytes + frames.peakFrames * Self.frameBytes + (hasStalled ? Self.stallBytes : 0)
    }

    /// Whether the connection may need noticeably more memory than a new one.
    func isNoticeable(after frames: FrameCutter) -> Bool {
        hasStalled || peakStreams > 2 || frames.peakFrames > 8 || frames.longestPortion > 512 || frames.fieldBytes > 512
    }
}
