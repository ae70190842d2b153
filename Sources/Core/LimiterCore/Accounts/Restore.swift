/// The time whose calls a restored cluster lacks. Times are the cluster's, in nanoseconds since 1970.
public struct Restore: Hashable, Sendable {
    /// When the backup was made.
    public var backupAt: Int64
    /// When the new cluster began to count.
    public var at: Int64

    public init(backupAt: Int64, at: Int64) { (self.backupAt, self.at) = (backupAt, at) }

    /// The time that includes both.
    package func joined(with other: Restore) -> Restore {
        Restore(backupAt: min(backupAt, other.backupAt), at: max(at, other.at))
    }
}
