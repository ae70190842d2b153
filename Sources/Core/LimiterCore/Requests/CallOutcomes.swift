/// What has become of a call that its caller wants to take back.
public enum UndoOutcome: UInt8, Sendable {
    /// It had counted. Its tokens and credits are back.
    case undone
    /// The cluster knows no such call, and none of its attempts will count.
    case unknown
    /// It stays on the bill, because another invocation with its idempotency key was told that it has passed.
    case replayed
    /// It stays, because its reservation was committed, or has expired after some progress.
    case committed
    /// Its key was reset or erased since, or its usage was set. The credits that it has spent stay spent.
    case reset
    /// It stays, because its window's row is final.
    case final
    /// It stays, because it is over an hour old.
    case tooLate

    /// Whether it has changed nothing about a call that had counted.
    public var isKept: Bool { self != .undone && self != .unknown }
}

/// What an open reservation has made of a report of its progress.
public enum ProgressOutcome: Hashable, Sendable {
    /// The highest number so far, for each permit.
    case noted([Int64])
    /// This permit has reserved fewer tokens. Nothing has changed.
    case aboveReserved(permit: Int, reserved: Int64)
    /// The reservation bills all its tokens when it expires. Nothing has changed.
    case notWanted
}

/// How the reservation of a replayed call has ended.
public enum ReservationFate: UInt8, Sendable {
    /// It has ended with 0 for every permit. Another invocation with its idempotency key reserves anew.
    case cancelled = 1
    case committed
    case expired
}
