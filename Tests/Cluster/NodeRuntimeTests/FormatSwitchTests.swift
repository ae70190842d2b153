import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import MillraceSimulator
import Raft
import Testing

@testable import MillraceNodeRuntime

/// The log switches to the newest format only if every node that gets it can read it.
struct FormatSwitchTests {
    private let voters = (1...3).map { Member(id: NodeID($0)) }

    @Test func itSwitchesWhenAllVotersKnowTheFormat() throws {
        #expect(try format(of: Membership(voters: voters), [2: .newest, 3: .newest]) == .newest)
    }

    @Test func itWaitsForASilentVoter() throws {
        #expect(try format(of: Membership(voters: voters), [2: .newest]) == .fixedMembers)
    }

    @Test func itWaitsForAVoterWithAnOlderFormat() throws {
        #expect(try format(of: Membership(voters: voters), [2: .newest, 3: .trials]) == .fixedMembers)
    }

    @Test func itWaitsWhileThereIsALearner() throws {
        let members = Membership(voters: voters, learners: [NodeID(4)])
        #expect(try format(of: members, [2: .newest, 3: .newest, 4: .trials]) == .fixedMembers)
    }

    @Test func itWaitsWhileAVoterIsLeaving() throws {
        let members = Membership(voters: voters, outgoing: voters + [Member(id: NodeID(4))])
        #expect(try format(of: members, [2: .newest, 3: .newest, 4: .trials]) == .fixedMembers)
    }

    @Test func aNodeThatIsAddedDuringTheSwitchReplacesNobody() throws {
        let new = ClusterMember(node: NodeID(4), address: Address(host: "host-4", port: 1))
        var listed: [NodeID] = []
        _ = try format(of: Membership(voters: voters), [2: .newest, 3: .newest]) { node in
            listed = node.state.members.all.map(\.node)
            if !listed.contains(new.node) { _ = node.change(members: [.add(new)]) }
        }
        #expect(listed == (1...4).map { NodeID($0) })
    }

    @Test(arguments: [Format.offers, .newest])
    func aNodeReportsMissesOnlyIfEveryLeaderCanReadThem(format: Format) throws {
        var reported: UInt32 = 0
        let terms = try limit(1, burst: 1)
        let bucket = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: terms)
        _ = try self.format(of: Membership(voters: voters), [2: .newest, 3: format]) { node in
            node.submit([PendingRequest(bucket: bucket, key: [], cost: 0, number: 0)], sink: 0, now: ClockTime(ns: 0))
            reported = node.ownStatus.misses
        }
        #expect(reported == (format == .newest ? 100 : 0))
    }

    /// The format after node 1 has led an old log for a while. Only `followers` answer, each with its newest format.
    private func format(
        of members: Membership, _ followers: [UInt32: Format],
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
                guard case .raft(let message) = sent.message, let format = followers[sent.to.rawValue],
                    let body = answer(to: message, knowing: format)
                else { continue }
                try node.receive(
                    .raft(Message(from: sent.to, to: NodeID(1), term: message.term, body: body)), from: sent.to,
                    now: now)
            }
        }
        let (role, applied) = (node.raft.role, node.state.applied)
        #expect(role == .leader && applied > 2, "it could have committed a switch")
        return node.state.format
    }

    private func answer(to message: Message, knowing format: Format) -> Message.Body? {
        switch message.body {
        case .vote: return .voteResponse(granted: true)
        case .append(let previous, _, _, let entries): return .appendResponse(match: previous + UInt64(entries.count))
        case .heartbeat(let commit, let sequence):
            var status = NodeStatus(
                incarnation: 1, applied: commit, served: 0, isDraining: false,
                address: Address(host: "host-\(message.to)", port: 1))
            status.newestFormat = format
            return .heartbeatResponse(sequence: sequence, context: status.encoded())
        default: return nil
        }
    }
}
