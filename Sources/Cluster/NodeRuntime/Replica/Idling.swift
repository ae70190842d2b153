import MillraceOwners
import Raft

/// Decides when a node may count several ticks at once, so that an idle process wakes up less often.
///
/// A node rests when it has followed its leader, or led, for a while with nothing but heartbeats. Its timers are less
/// exact then, by up to one heartbeat. Safety does not depend on ticks.
struct Idling {
    /// How long a node must be idle before it rests, in nanoseconds.
    static let idleTime: Int64 = 2_000_000_000

    private let idleTicks: UInt64
    private let heartbeatTicks: Int
    /// The last tick at which the node was not idle.
    private var busyAt: UInt64 = 0

    init(_ timing: NodeConfiguration.Timing) {
        idleTicks = timing.ticks(Idling.idleTime)
        heartbeatTicks = Int(timing.ticks(timing.heartbeat))
    }

    /// Ends the rest, although there may be nothing to do yet.
    mutating func end(at tick: UInt64) { busyAt = tick }

    /// Records whether a batch of events has left the node idle. Returns the value for ``Outputs/ticksAtOnce``.
    mutating func note(isIdle: Bool, at tick: UInt64) -> Int {
        if !isIdle { end(at: tick) }
        return tick - busyAt < idleTicks ? 1 : heartbeatTicks
    }
}

extension Outputs {
    var hasOnlyHeartbeats: Bool {
        decided.isEmpty && writes.isEmpty && clientMessages.isEmpty && slotAnswers.isEmpty && events.isEmpty
            && messages.allSatisfy(\.isHeartbeat)
    }
}

extension Outgoing {
    /// Whether idle nodes send it too: a heartbeat, a question about axes, or the answer to either.
    fileprivate var isHeartbeat: Bool {
        if case .coordination(.readAxes) = message { return true }
        if case .coordination(.axes) = message { return true }
        guard case .raft(let message) = message else { return false }
        return switch message.body {
        case .heartbeat, .heartbeatResponse: true
        default: false
        }
    }
}
