import MillraceAccounts
import MillraceLimiterCore

/// The plain commands of one connection that go to the log together, and the replies that wait for them.
struct PlainList {
    /// Replies that follow each other share one place in the ``ReplyQueue``.
    struct Awaited {
        let reply: PlainReply
        let place: UInt32
        let version: ProtocolVersion
    }

    var commands: [PlainCommand] = []
    var replies: [Awaited] = []
    /// The keys whose token buckets are reset too, each with the index of the first command that deletes it.
    var resets: [(key: [UInt8], command: Int)] = []
    var deletedKeys: Set<BucketID> = []
    /// The length of those keys, and of the replies that are known already.
    var textBytes: Int = 0
    /// Whether it has a command that reads all keys. One is enough for a log entry.
    var scans: Bool = false
    /// The two halves of its outcome. The replies are written when both have come.
    var answer: PlainAnswer?
    var deletion: Deletion?

    /// At this length, a connection reads no more commands. A transaction may still have made it longer.
    private static let fullCount: Int = 1_024

    var isEmpty: Bool { replies.isEmpty }
    var isFull: Bool { max(commands.count, replies.count) >= PlainList.fullCount || textBytes >= 1 << 16 || scans }
    var heldBytes: Int { ReplyQueue.replyBytes * max(commands.count, replies.count) + textBytes }

    /// A short list keeps its memory for the next one.
    mutating func removeAll() {
        guard commands.count <= 32, replies.count <= 32, resets.isEmpty else {
            self = PlainList()
            return
        }
        commands.removeAll(keepingCapacity: true)
        replies.removeAll(keepingCapacity: true)
        (textBytes, scans, answer) = (0, false, nil)
    }
}
