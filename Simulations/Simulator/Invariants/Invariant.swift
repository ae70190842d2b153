import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// A rule that must always hold. It sees every event, in true time, and changes nothing.
package class Invariant {
    package struct Violation: Sendable {
        package var time: Int64
        package var invariant: String
        package var what: String

        package init(time: Int64, invariant: String, what: String) {
            self.time = time
            self.invariant = invariant
            self.what = what
        }
    }

    /// The invariant's name, which is also the first word of its violations.
    package let name: String
    package private(set) var violations: [Violation] = []

    /// Whether to call ``acted(_:_:)``, ``said(_:by:to:_:)`` and the methods for admissions. Leaving them out saves
    /// time.
    let wantsActions: Bool
    let wantsMessages: Bool
    let wantsAdmissions: Bool

    init(_ name: String, actions: Bool = false, messages: Bool = false, admissions: Bool = false) {
        self.name = name
        wantsActions = actions
        wantsMessages = messages
        wantsAdmissions = admissions
    }

    /// The maximum number of violations that are kept for each invariant. The first ones matter.
    package static let maximumKept = 20

    final func violated(_ what: String, at time: Int64) {
        guard violations.count < Invariant.maximumKept else { return }
        violations.append(Violation(time: time, invariant: name, what: what))
    }

    /// A process was started.
    func started(_ node: Int, _ cluster: SimulatedCluster) {}
    /// A dead node has a different disk now.
    func replacedDisk(_ node: Int, _ cluster: SimulatedCluster) {}
    /// A node has handled an event and its outputs were carried out. Its ``NodeVitals`` have changed.
    func acted(_ node: Int, _ cluster: SimulatedCluster) {}
    /// A node has handed a message to the network.
    func said(_ message: PeerMessage, by node: Int, to: Int, _ cluster: SimulatedCluster) {}
    /// A node has handed a message to the network for an embedded client.
    func said(_ message: ClientMessage, by node: Int, to client: ClientID, _ cluster: SimulatedCluster) {}
    /// An embedded client has handed a report to the network.
    func clientReported(_ report: Report) {}
    /// A node has received an owner's answer.
    func heard(_ answer: Answer, by node: Int, _ cluster: SimulatedCluster) {}
    /// An owner has admitted a request that is due at `time`.
    func ownerAdmitted(_ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster) {}
    /// An owner has lent a span, to another node or to its own.
    func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {}
    /// A caller has heard that the bucket was charged `span` virtual nanoseconds. It had asked at the time `asked`.
    func callerCharged(_ span: Int64, to bucket: RequestedBucket, asked: Int64, _ cluster: SimulatedCluster) {}
    /// A caller asks to give back `span` virtual nanoseconds.
    func callerGivesBack(_ span: Int64, to id: BucketID, _ cluster: SimulatedCluster) {}
    /// An owner has taken back tokens that it had admitted.
    func ownerTookBack(_ admission: Owner.Admission, _ cluster: SimulatedCluster) {}
    /// A caller has acquired a slot.
    func tookSlot(_ caller: SimulatedCluster.SlotCaller, _ cluster: SimulatedCluster) {}
    /// A caller was told that it has no slot, although its lease is not over.
    func lostSlot(_ caller: SimulatedCluster.SlotCaller, _ cluster: SimulatedCluster) {}
    /// A node was asked for a linearizable read. Its completion will have this number.
    func beganRead(_ number: UInt64, at node: Int) {}
    /// A read or a change at this node has ended.
    func completed(_ completion: Completion, at node: Int, _ cluster: SimulatedCluster) {}
    /// Called every 20 ms, for checks that are too expensive for every event.
    func looked(_ cluster: SimulatedCluster) {}
    /// Called after the last event.
    func ended(_ cluster: SimulatedCluster) {}

    /// All invariants, for one run.
    ///
    /// If clocks are worse than promised by `beyond` parts in 10^9, the invariants check a weaker bound. It stretches
    /// rates and tolerances by four times as much. Rules that depend only on clocks are left out. `lag` is how
    /// long a node's status may take to reach the leader, in nanoseconds.
    package static func all(rho: Int64, beyond: Int64 = 0, lag: Int64 = 100_000_000) -> [Invariant] {
        let clocks: [Invariant] =
            beyond > 0
            ? [Promise(rho: rho + 4 * beyond, stretch: 4 * beyond)]
            : [
                Promise(rho: rho), AxisContinuity(rho: rho), SpanDisjointness(), Expiry(rho: rho), ZombieMargin(),
                SlotCount(), Debts(rho: rho), CrashPause(), CarriedTokens(rho: rho), QuotaWindows(rho: rho, lag: lag),
                KeyChanges(),
            ]
        return clocks + whileClocksAdvance() + independentOfClocks()
    }

    /// The invariants that hold unless a clock runs backwards. Then an axis passes the same time twice, and both its
    /// owner and the log have forgotten what was handed out the first time.
    static func whileClocksAdvance() -> [Invariant] { [LendingDisjointness(), LoggedBounds()] }

    /// The invariants that hold however wrong the clocks are.
    static func independentOfClocks() -> [Invariant] {
        [
            Answers(), ElectionSafety(), StateMachineSafety(), DurableCommit(), MemberChanges(), Reads(),
            ReplicaAgreement(), Acknowledged(), Monotonicity(), QueueLimits(), Accounting(), LogRecovery(),
            QuotaCounts(), JournalLines(),
        ]
    }
}
