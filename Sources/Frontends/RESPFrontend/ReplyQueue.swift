package import MillraceSlots

/// The replies of one connection that cannot be sent yet, in the order of its commands.
///
/// The queue is empty as long as every request is decided at once. When a request must wait, it and all later replies
/// go through the queue. The connection stops reading commands when the queue is full.
package struct ReplyQueue {
    package enum Reply {
        /// The runtime has not decided yet.
        case waiting(AwaitedDecision)
        /// The log has not executed these plain commands yet. It stands for all their replies.
        case counting
        /// The log has not decided yet.
        case waitingForSlot(SlotRequest)
        /// The request is admitted, but its turn has not come.
        case notDue(ThrottleReply)
        case throttle(ThrottleReply)
        case increment(value: Int64, added: Int64)
        case bytes([UInt8])
        /// The client has this slot, and will hear of it when the replies before this one are ready.
        case granted(SlotID, [UInt8])

        fileprivate var heldBytes: Int {
            switch self {
            case .bytes(let bytes), .granted(_, let bytes): bytes.count
            default: 0
            }
        }

        /// About how much memory the node needs for it, apart from ``heldBytes``.
        fileprivate var waitingBytes: Int {
            guard case .waitingForSlot(.take(_, let rule, let key, let client, _)) = self else {
                return ReplyQueue.replyBytes
            }
            return ReplyQueue.claimBytes + rule.utf8.count + key.count + client.utf8.count
        }
    }

    /// The memory that each reply in the queue counts as, in bytes.
    package static let replyBytes = 128
    /// The same for a caller that waits for a slot, without its names.
    package static let claimBytes = 1_024
    /// The maximum number of places that an empty queue keeps.
    private static let keptPlaces = 16

    package let capacity: Int
    /// A ring buffer that doubles its size when it is full. Replies are numbered consecutively, modulo 2^32.
    private var ring: [Reply] = []
    private var head: UInt32 = 0
    package private(set) var count = 0
    /// The number of bytes in encoded replies.
    package private(set) var heldBytes = 0
    /// The memory that the replies need besides, in bytes. Some of them may wait for an hour.
    package private(set) var waitingBytes = 0

    /// Creates a queue for at most `capacity` replies: 1 to 2^20.
    package init(capacity: Int) {
        precondition((1...1 << 20).contains(capacity), "a capacity of \(capacity) replies is not in 1...2^20")
        self.capacity = capacity
    }

    package var isEmpty: Bool { count == 0 }
    package var isFull: Bool { count >= capacity }

    private func index(of number: UInt32) -> Int { Int(number) & (ring.count - 1) }

    /// Adds a reply and returns its number. The queue must not be full.
    @discardableResult
    package mutating func append(_ reply: Reply) -> UInt32 {
        precondition(!isFull, "more than \(capacity) replies wait: reading should have stopped")
        if count == ring.count { grow() }
        heldBytes += reply.heldBytes
        waitingBytes += reply.waitingBytes
        let number = head &+ UInt32(count)
        ring[index(of: number)] = reply
        count += 1
        return number
    }

    private mutating func grow() {
        let old = ring
        ring = Array(repeating: .bytes([]), count: max(8, old.count * 2))
        for i in 0..<count {
            let number = head &+ UInt32(i)
            ring[index(of: number)] = old[Int(number) & (old.count - 1)]
        }
    }

    /// The reply with this number, or nil if it is not in the queue. Only replies in the queue can be changed.
    package subscript(_ number: UInt32) -> Reply? {
        get { number &- head < UInt32(count) ? ring[index(of: number)] : nil }
        set {
            guard let newValue, let old = self[number] else { return }
            heldBytes += newValue.heldBytes - old.heldBytes
            waitingBytes += newValue.waitingBytes - old.waitingBytes
            ring[index(of: number)] = newValue
        }
    }

    /// The number of the first reply; nil if the queue is empty.
    package var first: UInt32? { isEmpty ? nil : head }
    var last: UInt32? { isEmpty ? nil : head &+ UInt32(count - 1) }

    /// The replies in the queue, in order.
    package var waiting: [Reply] { (0..<UInt32(count)).map { ring[index(of: head &+ $0)] } }

    /// Moves replies to `output` until one is not ready.
    package mutating func drain(into output: inout ReplyBuffer) {
        while count > 0 {
            let at = index(of: head)
            switch ring[at] {
            case .waiting, .counting, .waitingForSlot, .notDue: return
            case .throttle(let reply): output.throttle(reply)
            case .increment(let value, let added): output.increment(value: value, added: added)
            case .bytes(let bytes), .granted(_, let bytes):
                bytes.withUnsafeBytes { output.append($0) }
                heldBytes -= bytes.count
                ring[at] = .bytes([])
            }
            waitingBytes -= ReplyQueue.replyBytes
            head &+= 1
            count -= 1
        }
        if ring.count > ReplyQueue.keptPlaces { ring = [] }
    }
}
