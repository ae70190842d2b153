import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import MillraceSimulator
import Raft
import Testing

@testable import MillraceNodeRuntime

/// A leader switches an earlier log before it does anything else.
struct FormatSwitchTests {
    private let voters = (1...3).map { Member(id: NodeID($0)) }

    /// The newest format must wait for all nodes.
    @Test(arguments: [([2, 3], .newest), ([2], .oldestServed)] as [([UInt32], Format)])
    func aMajorityIsEnough(followers: [UInt32], reached: Format) throws {
        #expect(try format(of: Membership(voters: voters), followers) == reached)
    }

    @Test func aChangeOfMembersThatWasUnderWayIsNoObstacle() throws {
        let joining = Membership(voters: voters, learners: [NodeID(4)])
        let leaving = Membership(voters: voters, outgoing: voters + [Member(id: NodeID(4))])
        #expect(try [joining, leaving].allSatisfy { try format(of: $0, [2, 3]) >= .oldestServed })
    }

    @Test func beforeTheSwitchItServesNothingAndProposesNothingElse() throws {
        var ticksBefore = 0
        _ = try format(of: Membership(voters: voters), [2, 3]) { node in
            guard node.replica.state.awaitsSwitch else { return }
            ticksBefore += 1
            _ = node.change(rules: [])
            let proposed: [Command] = node.replica.raft.entries(from: 3, maximumBytes: .max).compactMap {
                try? Command(decoding: $0.payload)
            }
            let isStarting: Bool = node.directory == nil && node.image() == nil && node.endOfJournal == nil
            #expect(isStarting && proposed.allSatisfy { $0 == .upgrade(to: .rows) })
        }
        #expect(ticksBefore > 20)
    }

    @Test func aNodeThatIsAddedDuringTheSwitchReplacesNobody() throws {
        let new = ClusterMember(node: NodeID(4), address: Address(host: "host-4", port: 1))
        var listed: [NodeID] = []
        _ = try format(of: Membership(voters: voters), [2, 3]) { node in
            listed = node.replica.state.members.all.map(\.node)
            if !listed.contains(new.node) { _ = node.change(members: [.add(new)]) }
        }
        #expect(listed == (1...4).map { NodeID($0) })
    }

    /// The format after node 1 has led an old log for a while. Only `followers` answer.
    private func format(
        of members: Membership, _ followers: [UInt32],
        atEachTick: (inout NodeRuntime<TableStore>) -> Void = { _ in }
    ) throws -> Format {
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        var configuration = NodeConfiguration(
            node: NodeID(1), address: Address(host: "host-1", port: 1), incarnation: 1, seed: 1, genesis: genesis)
        configuration.raft.usesPreVote = false
        let log = [
            Entry(index: 1, term: 1, kind: .members, payload: members.encoded),
            Entry(index: 2, term: 1, payload: Command.genesis(genesis).encoded()),
        ]
        var node = try NodeRuntime(
            configuration, restored: PersistedState(hardState: HardState(term: 1, commit: 2), entries: log),
            store: TableStore(capacity: 16), now: ClockTime(ns: 0))
        for tick in 1...300 as ClosedRange<Int64> {
            let now = ClockTime(ns: tick * 10 * millisecond)
            node.tick(now: now)
            atEachTick(&node)
            let outputs = node.finish(now: now)
            for write in outputs.writes { node.written(write.number, now: now) }
            for sent in outputs.messages {
                guard case .raft(let message) = sent.message, followers.contains(sent.to.rawValue),
                    let body = answer(to: message)
                else { continue }
                try node.receive(
                    .raft(Message(from: sent.to, to: NodeID(1), term: message.term, body: body)), from: sent.to,
                    now: now)
            }
        }
        let (role, applied) = (node.replica.raft.role, node.replica.state.applied)
        #expect(role == .leader && applied > 2, "it could have committed a switch")
        return node.replica.state.format
    }

    private func answer(to message: Message) -> Message.Body? {
        switch message.body {
        case .vote: return .voteResponse(granted: true)
        case .append(let previous, _, _, let entries): return .appendResponse(match: previous + UInt64(entries.count))
        case .heartbeat(let commit, let sequence):
            let status = NodeStatus(
                incarnation: 1, applied: commit, served: 0, isDraining: false,
                address: Address(host: "host-\(message.to)", port: 1))
            return .heartbeatResponse(sequence: sequence, context: status.encoded())
        default: return nil
        }
    }
}
