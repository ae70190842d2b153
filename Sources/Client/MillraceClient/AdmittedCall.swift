import MillraceLimiterCore
import Synchronization

/// An admitted call that can be undone. Once the application has dropped all that could do so, it releases the call's
/// automatic id.
final class AdmittedCall: Sendable {
    let client: MillraceClient
    private let request: PendingRequest
    private let isKept = Atomic<Bool>(false)

    init(_ request: PendingRequest, by client: MillraceClient) { (self.request, self.client) = (request, client) }

    deinit {
        guard let id = request.idempotencyKey, id.isAutomatic, !isKept.load(ordering: .relaxed) else { return }
        client.path.release(CollectionOfOne(id))
    }

    /// Lets the id stay, because an undo may still need it.
    func keep() { isKept.store(true, ordering: .relaxed) }

    /// The call that takes it back.
    var reversal: Call { request.reversal! }
}
