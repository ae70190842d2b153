public import MillraceBasics

/// The checksum of a replica's whole state after one entry. Correct replicas have equal ones.
public struct StateDigest: Equatable, Sendable {
    public var entry: LogIndex
    public var checksum: UInt64

    public init(entry: LogIndex, checksum: UInt64) { (self.entry, self.checksum) = (entry, checksum) }
}
