import ArgumentParser
import Foundation
import MillraceLimiterCore

/// The option that makes a change of keys safe to repeat.
struct ChangeID: ParsableArguments {
    @Option(
        name: .customLong("id"),
        help: ArgumentHelp(
            "An idempotency key, such as a payment's number. Repeating the command with it changes nothing.",
            valueName: "id"))
    var given: String?

    func validate() throws {
        guard let given else { return }
        if !(1...IdempotencyKey.maximumBytes).contains(given.utf8.count)
            || given.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F })
        {
            throw ValidationError("--id must have 1 to \(IdempotencyKey.maximumBytes) bytes of printable text")
        }
    }

    /// The idempotency key to send. A change that must not happen twice gets a new one if the user has given none.
    func value(isNeeded: Bool) -> String? { given ?? (isNeeded ? UUID().uuidString : nil) }
}
