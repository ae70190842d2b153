/// What all front ends say when the cluster has no room or no time for a call, and has counted nothing.
package struct Shortage: Sendable {
    package let detail: String
    package let remedy: String

    package static let time = Shortage(
        detail: "too many requests are waiting at this node; nothing was counted",
        remedy: "send fewer, and retry after a random pause; 'millrace status' names the flooded rule")
    package static let reservations = Shortage(
        detail: "too many reservations are open, or too many requests are waiting at this node; nothing was counted",
        remedy: "commit or cancel some, or retry after a random pause")
    package static let buffers = Shortage(
        detail: "this node is short of memory for large requests, and this one needs the most; nothing was counted",
        remedy: "send less at a time, or retry after a random pause")
    package static let pause = Shortage(
        detail: "this node has stood still, and the request was too old when it woke up; nothing was counted",
        remedy: "retry, and look for swapping or a paused machine")
    package static let journal = Shortage(
        detail: "the journal's outbox is full, because a reader is behind; nothing was counted",
        remedy: "'millrace journal readers' names the reader: start it, or remove it")
    package static let ids = Shortage(
        detail: "the memory for idempotency keys is full; nothing was counted",
        remedy: "raise 'key-memory', or lower the rules' 'rememberIdsFor'")

    /// Both in one line.
    package var text: String { "\(detail); \(remedy)" }
}
