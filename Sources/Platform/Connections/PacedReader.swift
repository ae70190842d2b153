public import NIOCore

/// What an ``InputPacer`` needs to know about the protocol behind it. It is only used on the event loop.
public protocol PacedReader: AnyObject {
    /// The number of bytes from the start of `input` that the decoder gets next; 0 if more must arrive first.
    func takePortion(of input: ByteBuffer) throws(Dismissal) -> Int

    /// An estimate of the memory that earlier portions still use, in bytes.
    var decodedBytes: Int { get }
}
