import MillraceBasics
import MillraceRingElection
import TestSupport

extension SplitMix64 {
    /// The numbers from 1 to `count` in random order.
    mutating func order(_ count: Int) -> [UInt64] {
        var uids = (1...count).map { UInt64($0) }
        for i in stride(from: count - 1, to: 0, by: -1) { uids.swapAt(i, below(i + 1)) }
        return uids
    }
}

/// A ring whose links lose and reorder nothing. The test decides which link delivers next.
struct Ring<Elector: RingElector> {
    private struct Link {
        var from: Int
        var direction: Direction
        var messages: [Elector.Message] = []
    }

    private(set) var members: [Elector]
    private(set) var sent = 0
    private var links: [Link] = []

    init(_ members: [Elector]) {
        self.members = members
        for from in members.indices {
            links.append(Link(from: from, direction: .clockwise))
            links.append(Link(from: from, direction: .counterclockwise))
        }
    }

    mutating func start(_ i: Int) { send(members[i].start(), from: i) }

    mutating func startAll() { for i in members.indices { start(i) } }

    private mutating func send(_ sendings: [Sending<Elector.Message>], from i: Int) {
        for sending in sendings {
            sent += 1
            links[2 * i + (sending.direction == .clockwise ? 0 : 1)].messages.append(sending.message)
        }
    }

    /// Lets every link deliver the messages that it has now. Returns false if there were none.
    mutating func step() -> Bool {
        let counts = links.map(\.messages.count)
        for (link, count) in counts.enumerated() { for _ in 0..<count { deliver(link) } }
        return counts.contains { $0 > 0 }
    }

    mutating func runInStep() { while step() {} }

    /// Lets random links deliver one message each, until there are none.
    mutating func run(_ chance: inout SplitMix64) {
        while true {
            let busy = links.indices.filter { !links[$0].messages.isEmpty }
            guard !busy.isEmpty else { return }
            deliver(busy[chance.below(busy.count)])
        }
    }

    private mutating func deliver(_ link: Int) {
        let message = links[link].messages.removeFirst()
        let (from, direction) = (links[link].from, links[link].direction)
        let to = (from + (direction == .clockwise ? 1 : members.count - 1)) % members.count
        send(members[to].receive(message, travelling: direction), from: to)
    }

    var leaders: [UInt64] { members.filter(\.isLeader).map(\.uid) }
    var agreed: [UInt64?] { members.map(\.leader) }
}
