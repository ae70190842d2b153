public import MillraceBasics
public import MillraceDataPlaneShares

/// The node that hosts the quota service. It carries notices to the other nodes and keeps the metrics.
public protocol QuotaNetwork: Sendable {
    /// Sends a notice to all other nodes.
    func send(_ notice: DemandNotice)
    /// From now on, `receiver` gets the notices of other nodes.
    func listen(_ receiver: @escaping @Sendable (DemandNotice, NodeID) -> Void)
    /// What the node has done for data planes since it started.
    func note(_ figures: QuotaFigures)
}
