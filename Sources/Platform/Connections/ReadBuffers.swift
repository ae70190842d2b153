public import NIOCore

/// Chooses the buffers into which a connection reads, so that an idle connection keeps only a small one.
///
/// By default, NIO keeps up to four buffers of 64 KiB for each connection that has ever sent that much.
public struct ReadBuffers: RecvByteBufferAllocator, Sendable {
    /// The maximum number of bytes that are read at a time.
    static let maximumReadBytes = 32 << 10
    private static let usualBytes = 1 << 10

    private let keptBytes: Int
    private var nextBytes: Int

    /// Sets up a new connection. Its first buffer has `keptBytes`, and is retained. Call it on the event loop.
    public static func use(for channel: any Channel, keptBytes: Int) throws {
        // NIO keeps as many buffers as it may fill in a row.
        try channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
        try channel.syncOptions?.setOption(
            .recvAllocator, value: ReadBuffers(keptBytes: keptBytes, nextBytes: keptBytes))
    }

    public func buffer(allocator: ByteBufferAllocator) -> ByteBuffer { allocator.buffer(capacity: nextBytes) }

    /// Nil makes NIO ask for a new buffer. With a number, it would enlarge the one that it keeps.
    public func nextBufferSize() -> Int? { nextBytes <= keptBytes ? keptBytes : nil }

    public mutating func record(actualReadBytes: Int) -> Bool {
        if actualReadBytes >= nextBytes { nextBytes *= 4 } else if actualReadBytes < nextBytes / 4 { nextBytes /= 2 }
        nextBytes = min(max(nextBytes, keptBytes, Self.usualBytes), Self.maximumReadBytes)
        return true
    }
}
