/// The unacknowledged appends to one follower, oldest first. They are limited in number and in bytes.
package struct Inflights: Sendable {
    private struct Append: Sendable {
        var lastIndex: LogIndex
        var bytes: Int
    }

    private let maximumAppends: Int
    private let maximumBytes: Int
    /// A queue that starts at `head`, so that an acknowledgement does not move the rest.
    private var appends: [Append] = []
    private var head = 0
    package private(set) var bytes = 0

    package init(maximumAppends: Int, maximumBytes: Int) {
        self.maximumAppends = maximumAppends
        self.maximumBytes = maximumBytes
    }

    package var count: Int { appends.count - head }
    package var isEmpty: Bool { count == 0 }
    package var isFull: Bool { count >= maximumAppends || bytes >= maximumBytes }

    /// How many bytes may still be sent. An entry that is larger than the limit is sent alone.
    package var remainingBytes: Int { max(0, maximumBytes - bytes) }

    package mutating func add(lastIndex: LogIndex, bytes: Int) {
        precondition(!isFull, "an append was sent beyond the limit of appends in flight")
        appends.append(Append(lastIndex: lastIndex, bytes: bytes))
        self.bytes += bytes
    }

    /// Acknowledgements are cumulative: everything up to `index` has arrived.
    package mutating func free(through index: LogIndex) {
        while head < appends.count, appends[head].lastIndex <= index {
            bytes -= appends[head].bytes
            head += 1
        }
        if head == appends.count {
            appends.removeAll(keepingCapacity: true)
            head = 0
        } else if head >= maximumAppends {
            appends.removeFirst(head)
            head = 0
        }
    }

    package mutating func removeAll() {
        appends.removeAll(keepingCapacity: true)
        head = 0
        bytes = 0
    }
}
