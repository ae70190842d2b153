package import MillraceLimiterCore
package import MillraceNodeRuntime

/// A machine of a ``SimulatedCluster``: its disk and its clock outlive the process that runs on it.
///
/// It runs the production ``NodeRuntime``, since a model of the code would drift from it. Invariants read the runtime
/// through package accessors, and see every message when it is sent.
package final class SimulatedNode {
    /// The state that is lost when the process dies.
    package final class Process {
        @exclusivity(unchecked) package var runtime: NodeRuntime<TableStore>
        package let store: TableStore
        package let incarnation: UInt64
        @exclusivity(unchecked) package var directory: RuleDirectory?
        /// The vitals after the last event. They are kept here because asking the runtime costs a copy of two
        /// kilobytes.
        @exclusivity(unchecked) package internal(set) var vitals = NodeVitals()
        /// The outputs of the last event. They are kept to reuse the memory of their arrays.
        @exclusivity(unchecked) var outputs = Outputs()
        /// Whether the outputs are being carried out. No other event of this process may happen meanwhile.
        @exclusivity(unchecked) var isCarryingOut = false
        /// The ticks that have passed while the process was resting, and that it has not counted yet.
        @exclusivity(unchecked) var passedTicks = 0
        /// Whether an event for its further work is due.
        var hasMoreWork: Bool = false
        /// It has given up the later turns, because it stops.
        var lastTurn: ClockTime = .distantFuture
        @exclusivity(unchecked) var connections = OpenConnections()

        /// Whether the process lets ticks pass, because it has nothing to do.
        package var isResting: Bool { outputs.ticksAtOnce > 1 }

        init(runtime: consuming NodeRuntime<TableStore>, store: TableStore, incarnation: UInt64) {
            self.runtime = runtime
            self.store = store
            self.incarnation = incarnation
        }
    }

    package let index: Int
    @exclusivity(unchecked) package var process: Process?
    @exclusivity(unchecked) package var disk: SimulatedDisk
    /// Whether its disk was damaged in a way that no crash causes.
    package var isDamaged = false
    /// Whether its machine is down too, so that it does not even refuse connections.
    var isSilent: Bool = false
    /// Whether it stays dead until the end of the run.
    package var isLost = false
    /// Whether its log has refused to start, so that it waits for an operator.
    package var refusesToStart = false
    @exclusivity(unchecked) private var clock: SimulatedClock
    /// How many times the machine has started.
    package internal(set) var boots: UInt64 = 1
    /// The wall clock's reading at the start of the run, plus its jumps.
    var wallOffset: Int64 {
        didSet { wallOffsets = min(wallOffset, wallOffsets.lowerBound)...max(wallOffset, wallOffsets.upperBound) }
    }
    /// The lowest and the highest that ``wallOffset`` has been.
    private(set) var wallOffsets: ClosedRange<Int64>
    /// The end of the current pause. Until then, the process gets no events, but its clock keeps running.
    @exclusivity(unchecked) package var pausedUntil: Int64 = 0
    /// Whether it is cut off from the log, and from nothing else.
    @exclusivity(unchecked) package var isCutFromLog = false
    /// Additional delay of all its messages, in both directions.
    @exclusivity(unchecked) var extraDelay: Int64 = 0
    /// The nodes that have that delay from the same fault. A message between two of them is delayed once.
    var delayedWith: [Int] = []
    /// How many in a thousand of its messages are lost, in both directions.
    @exclusivity(unchecked) var lossPermille: Int = 0
    /// Additional delay of three in ten of the messages that it sends.
    @exclusivity(unchecked) var lag: Int64 = 0
    /// Additional time for each write.
    @exclusivity(unchecked) var extraSync: Int64 = 0
    /// The time between reading the clock and sending the outputs.
    @exclusivity(unchecked) var stall: Int64 = 0
    /// The number of processes that were started here.
    var starts = 0
    @exclusivity(unchecked) package private(set) var messagesSent = 0
    @exclusivity(unchecked) package private(set) var coordinationMessagesSent = 0

    init(index: Int, clock: SimulatedClock, wall: Int64, disk: SimulatedDisk) {
        self.index = index
        self.disk = disk
        self.clock = clock
        (wallOffset, wallOffsets) = (wall, wall...wall)
    }

    package func clock(at time: Int64) -> ClockTime { clock.reading(at: time) }

    func machineTime(at time: Int64) -> MachineTime {
        MachineTime(boot: UInt64(index + 1) << 32 | boots, clock: clock(at: time), wall: wallOffset + time)
    }

    /// How much true time passes while the clock counts `ns`.
    func trueTime(of ns: Int64) -> Int64 { clock.trueTime(of: ns) }

    /// Changes the clock's rate from `time` on. The drift is relative to true time, in parts in 10^9.
    func setDrift(_ drift: Int64, at time: Int64) { clock.setDrift(drift, at: time) }

    /// The clock jumps.
    func step(by ns: Int64) { clock.step(by: ns) }

    /// How many times the machine's address has changed.
    package var moves = 0

    /// Writes to the disk that had to be synced, since the start.
    package var syncs: Int { disk.syncs }

    func countMessage(isCoordination: Bool) {
        messagesSent += 1
        if isCoordination { coordinationMessagesSent += 1 }
    }
}
