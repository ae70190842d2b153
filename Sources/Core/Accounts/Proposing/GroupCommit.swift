/// What all proposers of batches agree on.
///
/// A commit costs the same for one bound as for thirty: a sync at each node, and at least four messages. So small
/// batches wait for the commit before them:
///
/// - A node proposes a small batch only if it has none in flight. Meanwhile, new requests stay in the driver's inbox
///   (`InboxGate`).
/// - The leader holds small entries back while earlier ones are uncommitted. Then one append and one sync carry them
///   all. Only the proposer hears of their commit at once, so another follower's replica may be 10 ms older.
/// - Each wait ends with the next tick, so nodes that are far apart still have several commits in flight.
/// - Any other entry leaves at once, and takes those that wait with it. So does a lone operation on an account, since
///   its caller may ask another node next.
///
/// For unpipelined load that is spread over the nodes, the waits in the inbox save a third of the processor time, and
/// those in the log a tenth. Large batches do not wait, or the front end, the runtime and the disks would work in turn.
/// With a limit of 32, unpipelined callers get a tenth fewer calls through, and with 128, pipelined load gets slower.
package enum GroupCommit {
    /// A batch with this many bounds or operations is worth a commit of its own, and waits for no other.
    package static let largeBatch: Int = 64
}
