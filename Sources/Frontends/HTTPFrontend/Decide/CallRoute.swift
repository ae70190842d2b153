import HummingbirdCore
import MillraceWire
import NIOCore

/// Passes a call to the code for its kind, whether it has come alone or in a batch.
struct CallRoute: Sendable {
    let acquirer: Acquirer
    let channel: any Channel

    init(acquirer: Acquirer, client channel: any Channel) { (self.acquirer, self.channel) = (acquirer, channel) }

    /// `reservation` is the id that a commit, a cancel or progress names.
    func respond(_ kind: JoinedCall.Kind, of reservation: String, _ head: some CallHead, _ body: ByteBuffer)
        async throws
        -> Response
    {
        let reserver = Reserver(acquirer: acquirer)
        switch kind {
        case .acquire: return try await acquirer.answer(head) { try await $0.respond(to: head, body, client: channel) }
        case .reserve:
            let address: String = channel.remoteAddress?.countedAddress ?? ""
            return try await acquirer.answer(head) {
                try await Reserver(acquirer: $0).reserve(body, for: head, from: address)
            }
        case .charge: return try await acquirer.answer(head) { try await Charger(acquirer: $0).charge(body, for: head) }
        case .commit: return try await reserver.commit(reservation, body, for: head)
        case .cancel: return try await reserver.cancel(reservation, for: head)
        case .progress: return try await reserver.progress(reservation, body)
        case .undo: return try await Undoer(acquirer: acquirer).undo(body, for: head)
        }
    }
}
