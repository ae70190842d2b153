import NIOCore

/// Makes NIO encode answers without a table of earlier header fields, which saves 2 KiB on each connection.
///
/// An encoder may choose a smaller table than the client allows: RFC 7541, section 4.2. NIO has no option for that. So
/// this handler adds the size 0 to the client's first settings, and then leaves. It needs whole frames as its input.
final class HeaderTableRemover: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// SETTINGS_HEADER_TABLE_SIZE = 0.
    private static let setting: [UInt8] = [0, 1, 0, 0, 0, 0]

    /// Where the first frame begins in the next input.
    private var start = FrameCutter.prefaceBytes

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var input = unwrapInboundIn(data)
        guard let word = input.getInteger(at: input.readerIndex + start, as: UInt32.self) else {
            start = 0
            return context.fireChannelRead(data)
        }
        defer { context.pipeline.syncOperations.removeHandler(context: context, promise: nil) }
        let end = start + FrameCutter.headerBytes + Int(word >> 8)
        guard word & 0xff == FrameCutter.settingsType, end <= FrameCutter.portionBytes,
            let beginning = input.readSlice(length: end)
        else { return context.fireChannelRead(data) }
        var output = context.channel.allocator.buffer(capacity: end + Self.setting.count + input.readableBytes)
        output.writeImmutableBuffer(beginning)
        output.setInteger(word + UInt32(Self.setting.count) << 8, at: start)
        output.writeBytes(Self.setting)
        output.writeImmutableBuffer(input)
        context.fireChannelRead(wrapInboundOut(output))
    }
}
