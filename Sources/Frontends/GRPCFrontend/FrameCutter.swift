import MillraceConnections
import NIOCore

/// Cuts the input of an HTTP/2 connection into portions of whole frames, and notices floods of expensive frames.
///
/// NIO's decoder frees the bytes that it has read only when its input ends with a whole frame. A client that avoids
/// this could make it keep everything. And NIO's own limits on floods reserve eight bytes for each frame that they
/// allow, also on idle connections.
struct FrameCutter {
    /// The maximum length of a portion with more than one frame, in bytes.
    static let portionBytes = 4 << 10
    /// The number of cancelled calls that one setting counts as. A setting may change every open stream.
    static let settingCost = 100

    // RFC 9113, sections 3.4, 4 and 6.
    static let (prefaceBytes, headerBytes, settingBytes, maximumPayloadBytes) = (24, 9, 6, 1 << 14)
    static let (headersType, resetType, settingsType, continuationType): (UInt32, UInt32, UInt32, UInt32) = (1, 3, 4, 9)
    static let endHeadersFlag: UInt8 = 4

    /// The longest portion so far, in bytes. The decoder keeps a buffer of this size.
    private(set) var longestPortion = 0
    /// The largest number of frames in a portion so far.
    private(set) var peakFrames = 0
    /// The length of all header fields so far, in bytes. The decoder keeps the newest ones in a table.
    private(set) var fieldBytes = 0
    /// The length of a header block whose last frame has not arrived, in bytes. The decoder keeps it until then.
    private(set) var openBlockBytes = 0
    private var cost = 0
    private var periodEnd = NIODeadline.distantPast

    /// The length of the next portion; 0 if `input` does not begin with a whole frame.
    mutating func takePortion(of input: ByteBuffer, now: NIODeadline) throws(Dismissal) -> Int {
        if now >= periodEnd { (cost, periodEnd) = (0, now + GRPCServer.cancellationPeriod) }
        var length = longestPortion == 0 ? Self.prefaceBytes : 0
        guard input.readableBytes >= length else { return 0 }
        var count = 0
        while input.readableBytes - length >= Self.headerBytes,
            let word = input.getInteger(at: input.readerIndex + length, as: UInt32.self)
        {
            let (payload, type) = (Int(word >> 8), word & 0xff)
            // The header of a frame that is too long is enough for the decoder to refuse it.
            let end = length + Self.headerBytes + (payload <= Self.maximumPayloadBytes ? payload : 0)
            guard end <= input.readableBytes, length == 0 || end <= Self.portionBytes else { break }
            if type == Self.resetType { cost += 1 }
            if type == Self.settingsType { cost += payload / Self.settingBytes * Self.settingCost }
            if type == Self.headersType || type == Self.continuationType {
                fieldBytes += payload
                let flags = input.getInteger(at: input.readerIndex + length + 4, as: UInt8.self) ?? 0
                openBlockBytes = flags & Self.endHeadersFlag == 0 ? openBlockBytes + payload : 0
            }
            length = end
            count += 1
        }
        guard cost <= GRPCServer.maximumCancellations else { throw .excess }
        longestPortion = max(longestPortion, length)
        peakFrames = max(peakFrames, count)
        return length
    }
}
