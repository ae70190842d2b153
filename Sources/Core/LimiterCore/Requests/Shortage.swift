/// What all front ends say when the cluster has no room for a call.
package struct Shortage: Sendable {
    package let detail: String
    package let remedy: String

    package static let journal = Shortage(
        detail: "the journal's outbox is full, because a reader is behind; nothing was counted",
        remedy: "'millrace journal readers' names the reader: start it, or remove it")
    package static let ids = Shortage(
        detail: "the memory for idempotency keys is full; nothing was counted",
        remedy: "raise 'key-memory', or lower the rules' 'rememberIdsFor'")

    /// Both in one line.
    package var text: String { "\(detail); \(remedy)" }
}
