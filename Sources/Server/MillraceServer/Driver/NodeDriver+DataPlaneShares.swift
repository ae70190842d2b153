import MillraceBasics
import MillraceDataPlaneShares
import MillraceGRPCFrontend
import MillraceLimiterCore
import Synchronization

extension NodeDriver: QuotaNetwork {
    func send(_ notice: DemandNotice) { sendToAll(notice.bytes) }

    func listen(_ receiver: @escaping @Sendable (DemandNotice, NodeID) -> Void) {
        demandReceiver.set { receiver($0.0, $0.1) }
    }

    func note(_ figures: QuotaFigures) { quotaFigures.withLock { $0 = figures } }

    /// Takes a notice of another node. Throws if it is malformed.
    func receive(notice bytes: ArraySlice<UInt8>, from peer: NodeID) throws {
        let notice = try DemandNotice(decoding: bytes)
        demandReceiver.call((notice, peer))
    }
}
