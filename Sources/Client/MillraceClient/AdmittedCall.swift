import MillraceLimiterCore
import Synchronization

/// An admitted call that can be undone. Once the application has dropped all that could do so, it releases the call's
/// automatic id.
final class AdmittedCall: Sendable {
    let client: MillraceClient
    private let request: PendingRequest
    private let isKept = Atomic<Bool>(false)
    /// Whether the cluster has counted it, and no undo has taken it back.
    private let isBilled: Atomic<Bool>

    init(_ request: PendingRequest, isBilled: Bool, by client: MillraceClient) {
        self.request = request
        self.client = client
        self.isBilled = Atomic(isBilled)
    }

    deinit {
        guard let id = request.idempotencyKey, id.isAutomatic, !isKept.load(ordering: .relaxed) else { return }
        client.path.release(CollectionOfOne(id))
    }

    /// Lets the id stay, because an undo may still need it.
    func keep() { isKept.store(true, ordering: .relaxed) }

    /// What the cluster's answer to an undo means. The cluster cannot tell a call that it has forgotten from one that
    /// has never counted.
    func interpret(_ result: MillraceClient.UndoResult) -> MillraceClient.UndoResult {
        if result == .undone { isBilled.store(false, ordering: .relaxed) }
        return result == .unknown && isBilled.load(ordering: .relaxed) ? .kept(.tooLate) : result
    }

    /// The call that takes it back.
    var reversal: Call { request.reversal! }
}
