import MillraceBasics
import Testing

@testable import MillraceClusterState

/// Who should belong to the cluster, and in which format the log says it.
struct ClusterMembersTests {
    private func member(_ node: UInt32, _ host: String? = nil) -> ClusterMember {
        ClusterMember(node: NodeID(node), address: Address(host: host ?? "host-\(node)", port: 7100))
    }

    /// The members 1, 2 and 3, in a log that has just been upgraded.
    private func state() -> ReplicatedState {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: .members), at: 1)
        _ = state.apply(.members([.add(member(3)), .add(member(1)), .add(member(2))], request(0)), at: 2)
        return state
    }

    private func request(_ number: UInt64) -> RequestID { RequestID(incarnation: 1, number: number) }

    @Test("A machine is replaced in one step, and another one moves")
    func replacement() {
        var state = state()
        #expect(
            state.apply(.members([.remove(NodeID(2)), .add(member(4))], request(1)), at: 3)
                == [.membersChanged, .done(request(1), refusal: nil)])
        #expect(
            state.apply(.members([.move(member(3, "elsewhere"))], request(2)), at: 4)
                == [.membersChanged, .done(request(2), refusal: nil)])
        #expect(state.members.all == [member(1), member(3, "elsewhere"), member(4)])
    }

    @Test("A node that was removed does not come back by telling its new address")
    func lateMove() {
        var state = state()
        _ = state.apply(.members([.remove(NodeID(2))], request(1)), at: 3)
        #expect(
            state.apply(.members([.move(member(2, "elsewhere"))], request(2)), at: 4) == [
                .done(request(2), refusal: nil)
            ])
        #expect(state.members[NodeID(2)] == nil)
    }

    @Test("A change that is refused in one part changes nothing")
    func refusals() {
        let refused: [([MemberChange], String)] = [
            ([.add(member(4)), .add(member(1, "new"))], "node 1 is already a member, at host-1:7100"),
            ([.add(member(4)), .remove(NodeID(5))], "node 5 is not a member"),
            ([.add(member(4, "host-2"))], "nodes 2 and 4 would both be at host-2:7100: each needs its own address"),
            ([.remove(NodeID(1)), .remove(NodeID(2)), .remove(NodeID(3))], "a cluster needs at least one member"),
        ]
        for (changes, reason) in refused {
            var state = state()
            #expect(state.apply(.members(changes, request(1)), at: 3) == [.done(request(1), refusal: reason)])
            #expect(state.members.all == [member(1), member(2), member(3)])
        }
    }

    @Test("The maximum number of members, and one more")
    func limit() {
        var state = state()
        let more = (4...UInt32(ClusterMembers.maximumCount)).map { MemberChange.add(member($0)) }
        #expect(state.apply(.members(more, request(1)), at: 3).last == .done(request(1), refusal: nil))
        #expect(
            state.apply(.members([.add(member(8))], request(2)), at: 4) == [
                .done(request(2), refusal: "there would be 8 members, and the maximum is 7: use three or five")
            ])
    }

    @Test("The maximum length of a host, and one byte more")
    func hostLength() throws {
        for (length, isValid) in [(Address.maximumHostBytes, true), (Address.maximumHostBytes + 1, false)] {
            let command = Command.members([.add(member(1, String(repeating: "x", count: length)))], request(1))
            #expect((try? Command(decoding: command.encoded())) == (isValid ? command : nil))
        }
    }

    @Test("Only a newer format is switched on, and nodes serve from format 15 on")
    func formats() throws {
        var state = ReplicatedState()
        #expect(state.apply(.upgrade(to: .rates), at: 1) == [.upgraded(.rates)])
        #expect(state.apply(.upgrade(to: .rates), at: 2) == [])
        #expect(state.apply(.upgrade(to: .fixedMembers), at: 3) == [])
        _ = state.apply(.upgrade(to: .ledger), at: 4)
        #expect(state.awaitsSwitch == true)
        _ = state.apply(.upgrade(to: .rows), at: 5)
        #expect(state.snapshot()[0] == 17 && state.awaitsSwitch == false)
        #expect(try ReplicatedState(snapshot: state.snapshot()).format == .rows)
    }

    @Test("No entry is written in an earlier format, and only the first two may come before the switch")
    func entryFormats() {
        #expect(Command.upgrade(to: .rows).encoded(as: .ledger)[0] == 15)
        #expect([Command.upgrade(to: .rows), CommandWriter.genesis].allSatisfy { $0.firstFormat == .fixedMembers })
        #expect(Command.assign([]).firstFormat == .rows)
    }
}
