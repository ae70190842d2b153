/// Asks the nodes to record. It is repeated until the recording ends.
public struct RecordingRequest: Equatable, Sendable {
    /// A random number that tells this recording from the one before it.
    public var id: UInt64
    /// Only keys whose sample number is at most this are recorded.
    public var sampled: UInt32

    public init(id: UInt64, sampled: UInt32) {
        self.id = id
        self.sampled = sampled
    }

    /// The value of ``sampled`` that records this fraction of all keys, which must be from 0 to 1.
    public static func sampled(part: Double) -> UInt32 { UInt32(max(1, part * Double(UInt32.max))) }
}
