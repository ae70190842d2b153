import MillraceLimiterCore
import MillraceWire

/// A move to a node that has welcomed the client, while the old node still owes answers.
struct PendingMove {
    let welcome: ClientWelcome
    private let deadline: ClockTime
    /// What the new node has sent meanwhile.
    private(set) var messages: [ArraySlice<UInt8>] = []
    private var bytes: Int = 0

    /// The client moves at once if it holds more than this.
    private static let maximumBytes: Int = 32 << 20

    init(_ welcome: ClientWelcome, until deadline: ClockTime) { (self.welcome, self.deadline) = (welcome, deadline) }

    mutating func hold(_ message: ArraySlice<UInt8>) {
        // The slice would keep the decoder's whole buffer.
        messages.append(Array(message)[...])
        bytes += message.count + MemoryLayout<ArraySlice<UInt8>>.stride
    }

    func isOverdue(now: ClockTime) -> Bool { now >= deadline || bytes > PendingMove.maximumBytes }
}
