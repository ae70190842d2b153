/// Why the log cannot be opened or continued.
public enum WALError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The disk failed or is full, or the folder cannot be used.
    case disk(DiskError)
    /// Something durable is damaged or missing.
    case corrupted(LogCorrupted)
    /// The folder belongs to another node or cluster.
    case identity(IdentityMismatch)
    /// An entry's payload is larger than ``LogOptions/entryByteLimit``. The batch was not accepted.
    case entryTooLarge(bytes: Int, limit: Int)
    /// The queue has reached ``LogOptions/queueBatchLimit`` or ``LogOptions/queueByteLimit``; the text says which. The
    /// batch was not accepted. Submit it again after the next call of `onDurable`.
    case queueFull(String)

    public var description: String {
        switch self {
        case .disk(let error): error.description
        case .corrupted(let error): error.description
        case .identity(let error): error.description
        case .entryTooLarge(let bytes, let limit):
            "A log entry has \(bytes) bytes, but at most \(limit) fit into a segment "
                + "(entryByteLimit). Raise segmentBytes on every node, or make the entry smaller."
        case .queueFull(let limit):
            "The log's queue is full (\(limit)): the disk cannot keep up."
        }
    }
}
