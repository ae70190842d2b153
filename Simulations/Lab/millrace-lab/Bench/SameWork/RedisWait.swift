/// How a caller of Redis learns that its calls are on two disks. redis_callers.py knows the same ways.
///
/// A replica answers the primary's question before it has synced, and then says nothing for up to a second. So a
/// `WAITAOF` stalls unless the primary asks again. Which remedy is the fastest depends on the load.
enum RedisWait: String, CaseIterable, Sendable {
    /// `WAITAOF` in the same round trip as the calls, beside a ``RedisNudger``.
    case together
    /// `WAITAOF` in a round trip of its own, beside a ``RedisNudger``. The replicas have usually synced by then.
    case afterReply = "after-reply"
    /// `WAIT` and then `WAITAOF`, in the same round trip as the calls. Each of them makes the primary ask.
    case afterWait = "after-wait"
    /// No waiting: only the primary's disk has the calls.
    case never

    var needsNudger: Bool { self == .together || self == .afterReply }
}
