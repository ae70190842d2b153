import HummingbirdCore
import MillraceLimiterCore
import MillraceWire
import NIOCore

/// Passes a call to the code for its kind, whether it has come alone or in a batch.
struct CallRoute: Sendable {
    var acquirer: Acquirer
    private let channel: any Channel
    /// The client's, under which its reservations are counted.
    private let address: String

    init(acquirer: Acquirer, client channel: any Channel) {
        (self.acquirer, self.channel, address) = (acquirer, channel, channel.remoteAddress?.countedAddress ?? "")
    }

    /// `reservation` is the id that a commit, a cancel, progress or a renewal names.
    func respond(_ kind: JoinedCall.Kind, of reservation: String, _ head: some CallHead, _ body: ByteBuffer)
        async throws
        -> Response
    {
        guard kind.takesTokens else { return try await decide(kind, of: reservation, head, body) }
        return try await acquirer.answer(head) { acquirer in
            var route: CallRoute = self
            route.acquirer = acquirer
            return try await route.decide(kind, of: reservation, head, body)
        }
    }

    private func decide(_ kind: JoinedCall.Kind, of reservation: String, _ head: some CallHead, _ body: ByteBuffer)
        async throws
        -> Response
    {
        if let checked = try check(kind, of: reservation, head, body) {
            return try await checked.wording(acquirer.answer(to: acquirer.begin(checked))).response(to: head)
        }
        if kind == .charge { throw try await Charger(acquirer: acquirer).excess(in: body) }
        return try await acquirer.respond(to: head, body, client: channel)
    }

    /// Nil for an acquire, which may wait for its turn, and for a charge that is too large for any plan.
    func check(_ kind: JoinedCall.Kind, of reservation: String, _ head: some CallHead, _ body: ByteBuffer)
        throws(Problem) -> CheckedCall?
    {
        switch kind {
        case .acquire: nil
        case .reserve: try Reserver(acquirer: acquirer).reserve(body, for: head, from: address)
        case .charge: try Charger(acquirer: acquirer).charge(body, for: head)
        case .commit: try Reserver(acquirer: acquirer).commit(reservation, body, for: head)
        case .cancel: try Reserver(acquirer: acquirer).settle(reservation, actual: .all(0), for: head)
        case .progress: try Reserver.progress(reservation, body)
        case .renew: try Reserver.renew(reservation)
        case .undo: try Undoer(acquirer: acquirer).undo(body, for: head)
        }
    }
}
