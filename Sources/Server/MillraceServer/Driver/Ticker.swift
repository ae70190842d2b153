import NIOCore

/// The timer of a node's ticks. While the node rests, the timer fires less often, and each time several ticks are due.
struct Ticker {
    private let tick: TimeAmount
    private var timer: Scheduled<Void>?
    /// When the timer was set.
    private var since = NIODeadline.distantPast
    /// How many ticks the runtime can count at once, as it last reported.
    private var ticksAtOnce = 1

    init(tick: Int64) { self.tick = .nanoseconds(tick) }

    var isResting: Bool { ticksAtOnce > 1 }

    /// Takes the runtime's `ticksAtOnce`. Returns true if a rest has ended, so the timer must be set again.
    mutating func follow(ticksAtOnce: Int) -> Bool {
        defer { self.ticksAtOnce = ticksAtOnce }
        return ticksAtOnce < self.ticksAtOnce
    }

    /// Sets the timer, in place of an earlier one. A resting node ticks when it wakes up for `otherTimer` anyway.
    mutating func set(on loop: any EventLoop, otherTimer: NIODeadline, _ fire: @escaping @Sendable () -> Void) {
        stop()
        since = loop.now
        let deadline = max(since + tick, min(since + tick * ticksAtOnce, otherTimer))
        timer = loop.scheduleTask(deadline: deadline, fire)
    }

    /// The timer has fired. Returns the number of ticks that are due.
    mutating func fired(at now: NIODeadline) -> Int {
        timer = nil
        let passed = ((now - since).nanoseconds + tick.nanoseconds / 2) / tick.nanoseconds
        return min(Int(passed), ticksAtOnce)
    }

    mutating func stop() { timer.take()?.cancel() }
}
