import Foundation
import Raft

/// A scenario as a text file. Lines with `> ` are commands, and the expected results follow below each.
///
///     cluster of 3
///     node 1: log 1 1, term 2
///
///     > 1 stands for election
///     1 -> 2: vote for me in term 3; my last entry is 2 of term 1
///     ...
///     1: leader of term 3, log 1 1 3, 3 committed
///
/// The results are all messages in the order of their arrival, except heartbeats and their answers, and then every node
/// that has changed. `>> ` omits the messages. Messages arrive in the order in which they were sent, and disks are
/// instant unless they hang. A `#` begins a comment. A file can have several clusters, one after the other.
struct Transcript {
    struct Mistake: Error {
        var line: String
    }

    private var cluster: Cluster
    /// Copies of disks, by node.
    private var copies: [UInt32: PersistedState] = [:]
    /// Everything that was delivered before the present command.
    private var earlier: [Message] = []
    /// The text with the actual results below each command.
    private(set) var played = ""
    /// The text as it is in the file, without comments.
    private(set) var expected = ""

    static func play(_ text: String) throws -> Transcript {
        var lines = text.split(separator: "\n").map(String.init).filter { !$0.hasPrefix("#") }[...]
        var transcript = Transcript(cluster: try cluster([lines.first ?? ""]))
        while let line = lines.first {
            if line.hasPrefix("cluster of ") {
                let setUp = lines.prefix { !$0.hasPrefix(">") }
                transcript.cluster = try cluster(setUp)
                lines = lines.dropFirst(setUp.count)
                continue
            }
            transcript.expected += line + "\n"
            if line.hasPrefix(">") { try transcript.perform(line) }
            lines.removeFirst()
        }
        return transcript
    }

    private init(cluster: Cluster) { self.cluster = cluster }

    // MARK: The beginning

    private static func cluster(_ lines: ArraySlice<String>) throws -> Cluster {
        let sizes = numbers(in: lines.first ?? "")
        guard let size = sizes.first else { throw Mistake(line: "cluster of ...") }
        let spares = sizes.dropFirst().first ?? 0
        var states = Array(repeating: PersistedState(), count: size + spares)
        for line in lines.dropFirst() {
            var facts: [String: [Int]] = [:]
            for fact in line.split(whereSeparator: { $0 == ":" || $0 == "," }) {
                let words = fact.split(separator: " ")
                facts[String(words[0])] = words.dropFirst().compactMap { Int($0) }
            }
            guard let node = facts["node"]?.first, states.indices.contains(node - 1) else { throw Mistake(line: line) }
            let log = (facts["log"] ?? []).map { Term($0) }
            states[node - 1] = .log(
                log, term: facts["term"]?.first.map { Term($0) }, vote: facts["vote"]?.first.map { UInt32($0) },
                commit: LogIndex(facts["commit"]?.first ?? 0))
        }
        var configuration = RaftNode.Configuration()
        configuration.usesPreVote = lines.first!.contains("pre-votes")
        configuration.checksQuorum = lines.first!.contains("quorum checks")
        return Cluster(
            states, configuration, spares: spares, tellsDisksApart: lines.first!.contains("numbered disks"))
    }

    private static func numbers(in text: some StringProtocol) -> [Int] {
        text.split { !$0.isNumber }.compactMap { Int($0) }
    }

    // MARK: Commands

    private mutating func perform(_ line: String) throws {
        played += line + "\n"
        let before = cluster.nodes.map(Self.describe)
        let nodesBefore = cluster.nodes
        let readsBefore = zip(cluster.reads, cluster.expiredReads).map { ($0.count, $1.count) }
        earlier += cluster.delivered
        cluster.forgetDelivered()
        let command = line.drop { $0 == ">" || $0 == " " }
        let numbers = Self.numbers(in: command).map { UInt32($0) }
        guard let first = numbers.first ?? (command.hasPrefix("all ") ? 0 : nil) else { throw Mistake(line: line) }
        switch command.split(separator: " ").filter({ Int($0) == nil }).joined(separator: " ") {
        case "stands for election": try cluster.campaign(first)
        case "gets a command":
            if case .refused(let reason) = try cluster.propose(first, [1]) { played += "refused: \(reason)\n" }
        case "ticks", "tick": try cluster.tickAll(Int(first))
        case "ticks at", "tick at": try cluster.tick(numbers[1], Int(first))
        case "is cut off": cluster.isolate(first)
        case let text where text.hasPrefix("only these links work"):
            let pairs = stride(from: 0, to: numbers.count, by: 2).map { [numbers[$0], numbers[$0 + 1]] }
            cluster.lose = { message in !pairs.contains { Set($0) == [message.from.rawValue, message.to.rawValue] } }
        case "all links work": cluster.heal()
        case "all appends are lost": cluster.lose = { $0.previousIndex != nil }
        case "all appends after entry are lost": cluster.lose = { $0.previousIndex ?? 0 >= first }
        case "the last message from to arrives again":
            guard let last = earlier.last(where: { $0.from.rawValue == first && $0.to.rawValue == numbers[1] }) else {
                throw Mistake(line: line)
            }
            try cluster.deliver(last)
        case let text where text.hasPrefix("makes these the voters:"):
            try change(by: first, to: command)
        case "reads":
            if case .refused(let reason) = try cluster.read(first) { played += "refused: \(reason)\n" }
        case "takes a snapshot": cluster.compact(first, state: [1])
        case "loses its disk and starts again":
            cluster.wipe(first)
        case "gets back its disk of before":
            guard let copy = copies[first] else { throw Mistake(line: line) }
            cluster.swapDisk(first, for: copy)
        case "has its disk copied": copies[first] = cluster.disks[Int(first) - 1].durable
        case "hands over to": _ = try cluster.transferLeadership(from: first, to: numbers[1])
        case "hands over to and is cut off":
            cluster.lose = { [$0.from.rawValue, $0.to.rawValue].contains(first) && $0.body != .timeoutNow }
            _ = try cluster.transferLeadership(from: first, to: numbers[1])
            cluster.isolate(first)
        case "hears that has ended": cluster[first].processEnded(of: NodeID(numbers[1]))
        case "steps down":
            cluster[first].stepDown()
            try cluster.settle()
        case "loses power and starts again": cluster.restart(first)
        case "loses power after part of its writes and starts again": cluster.restart(first, parts: Int(numbers[1]))
        case "has a disk that hangs": cluster.slowDisks.insert(NodeID(first))
        case "has a disk that works again":
            cluster.slowDisks.remove(NodeID(first))
            try cluster.settle()
        default: throw Mistake(line: line)
        }
        if !line.hasPrefix(">>") {
            for message in cluster.delivered { if let text = message.inWords { played += text + "\n" } }
        }
        for (node, old) in zip(cluster.nodes, before) where Self.describe(node) != old {
            played += Self.describe(node) + "\n"
        }
        for position in cluster.nodes.indices {
            let (node, old) = (cluster.nodes[position], nodesBefore[position])
            if node.membership.inWords != old.membership.inWords {
                played += "\(node.id): \(node.membership.inWords)\n"
            }
            if node.removedSince != nil, old.removedSince == nil { played += "\(node.id): removed\n" }
            let reads = cluster.reads[position].count - readsBefore[position].0
            let expired = cluster.expiredReads[position].count - readsBefore[position].1
            if reads > 0 { played += "\(node.id): can read\n" }
            if expired > 0 { played += "\(node.id): gives up a read\n" }
        }
    }

    private mutating func change(by node: UInt32, to command: Substring) throws {
        let groups = command.split(separator: ";").map { Self.numbers(in: $0).map { UInt32($0) } }
        let outcome = try cluster.change(
            node, voters: Array(groups[0].dropFirst()), learners: groups.count > 1 ? groups[1] : [])
        if case .refused(let reason) = outcome { played += "refused: \(reason)\n" }
    }

    private static func describe(_ node: RaftNode) -> String {
        let role =
            switch node.role {
            case .follower: "follower in"
            case .preCandidate: "pre-candidate in"
            case .candidate: "candidate in"
            case .leader: "leader of"
            }
        let log = node.terms.isEmpty ? "no log" : "log " + node.terms.map(String.init).joined(separator: " ")
        return "\(node.id): \(role) term \(node.term), \(log), \(node.commitIndex) committed"
    }
}

extension Membership {
    /// The voters, those that leave, and the learners.
    fileprivate var inWords: String {
        func list(_ name: String, _ nodes: [NodeID]) -> String {
            nodes.isEmpty ? "" : ", \(name) " + nodes.map(\.description).joined(separator: " ")
        }
        if isUnknown { return "knows no members" }
        return "voters " + voters.map(\.id.description).joined(separator: " ") + list("before", outgoing.map(\.id))
            + list("learners", learners)
    }
}

extension Message {
    /// Nil for heartbeats and their answers.
    fileprivate var inWords: String? {
        let text: String
        switch body {
        case .heartbeat, .heartbeatResponse: return nil
        case .preVote(let index, let term, _): text = "would you vote for me? \(Self.end(index, term))"
        case .vote(let index, let lastTerm, let isTransfer):
            text =
                "vote for me in term \(term)\(isTransfer ? ", as the leader wishes" : ""); \(Self.end(index, lastTerm))"
        case .preVoteResponse(let granted, _), .voteResponse(let granted): text = granted ? "yes" : "no"
        case .append(let index, let term, let commit, let entries):
            let place = index == 0 ? "from the beginning" : "after \(index) of term \(term)"
            let news =
                switch entries.count {
                case 0: "nothing new"
                case 1: "entry \(index + 1)"
                default: "entries \(index + 1) to \(entries.last!.index)"
                }
            text = "\(place): \(news); \(commit) committed"
        case .appendResponse(let match): text = "I have everything up to \(match)"
        case .appendRejection(let index, let hint, let term):
            text =
                "I do not have your entry \(index); "
                + (hint == 0 ? "nothing fits" : "the nearest is \(hint) of term \(term)")
        case .unmatched(let match): text = "count on nothing of mine after \(match)"
        case .snapshotChunk(let chunk): text = "a piece of the state after entry \(chunk.index)"
        case .snapshotResponse(_, _, _, let received): text = "I have \(received) bytes"
        case .forgotten(let index, _, _): text = "your disk has lost entry \(index), which you had acknowledged"
        case .removed(let index, _): text = "you are no member since entry \(index)"
        case .read: text = "how far must I be for a read?"
        case .readResponse(_, let index): text = "read when you have applied everything up to \(index)"
        case .staleTerm: text = "this is term \(term)"
        case .timeoutNow: text = "stand for election now"
        case .forward: text = "a command for you"
        }
        return "\(from) -> \(to): \(text)"
    }

    private static func end(_ index: LogIndex, _ term: Term) -> String {
        index == 0 ? "my log is empty" : "my last entry is \(index) of term \(term)"
    }
}
