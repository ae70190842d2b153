public import MillraceClusterState
import Raft

/// The bytes of an ``Outputs/image``. Making them takes seconds for millions of keys.
public struct EncodedImage: Sendable {
    let index: LogIndex
    let bytes: [UInt8]
    let checksum: UInt64

    public init(_ image: consuming StateImage) {
        index = image.applied
        bytes = image.encoded()
        checksum = Snapshot.checksum(of: bytes)
    }
}
