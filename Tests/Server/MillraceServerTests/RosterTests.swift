import Basics
import RESPFrontend
import Testing

@testable import MillraceServer

struct RosterTests {
    private static let address: Address = Address(host: "fd00::2", port: 6_379)
    private let serving: NodeFacts = NodeFacts(version: "0.3.0-rc.1", respAddress: address, phase: .serving)
    private var roster: Roster { Roster(node: NodeID(1), facts: NodeFacts(version: "0.2.0", respAddress: nil)) }

    @Test func factsTravelAndLaterVersionsMayAddSome() {
        #expect(NodeFacts(decoding: serving.encoded[...]) == serving)
        #expect(NodeFacts(decoding: (serving.encoded + [1, 2, 3])[...]) == serving)
        #expect(NodeFacts(decoding: serving.encoded.dropLast()) == serving, "the facts of 0.2.0")
        for count in 0..<serving.encoded.count - 1 {
            #expect(NodeFacts(decoding: serving.encoded.prefix(count)) == nil)
        }
    }

    @Test(arguments: ["", "1\u{1B}[2J", "1\r\n+OK", "1\"}", String(repeating: "1", count: 65)])
    func aVersionIsPlainText(version: String) {
        #expect(NodeFacts(decoding: NodeFacts(version: version, respAddress: nil).encoded[...]) == nil)
    }

    @Test func aPeerThatSaysNothingIsOfTheFirstVersion() {
        var roster: Roster = roster
        #expect(roster[NodeID(1)]?.version == "0.2.0" && roster[NodeID(2)] == nil)
        roster.introduced(NodeID(2), with: serving.encoded[...])
        #expect(roster[NodeID(2)] == serving)
        roster.introduced(NodeID(2), with: nil)
        #expect(roster[NodeID(2)] == NodeFacts(version: "0.1.0", respAddress: nil))
        roster.keep([NodeID(3)])
        #expect(roster[NodeID(2)] == nil && roster[NodeID(1)] != nil)
    }

    @Test func aPeerIsUpWhileItIsConnectedAndSaysThatItServes() {
        var roster: Roster = roster
        func peer(isConnected: Bool = true) -> [Topology.Node] {
            roster.topology(leader: nil) { _ in isConnected }.others
        }
        let down: Topology.Node = Topology.Node(id: NodeID(2), address: Self.address, isUp: false)
        roster.introduced(NodeID(2), with: serving.encoded[...])
        #expect(peer() == [Topology.Node(id: NodeID(2), address: Self.address, isUp: true)])
        #expect(peer(isConnected: false) == [down])
        roster.connected(NodeID(2), hasIntroducedItself: true)
        #expect(peer().first?.isUp == true, "a silent connection works again")
        roster.connected(NodeID(2), hasIntroducedItself: false)
        #expect(peer() == [down], "its port may not be open yet")
    }

    @Test func aStopIsFinal() {
        var roster: Roster = Roster(
            node: NodeID(1), facts: NodeFacts(version: "0.2.0", respAddress: Address(host: "a", port: 0)))
        roster.stopBegan()
        roster.respOpened(port: 7)
        #expect(roster.own.phase == .stopping && roster.own.respAddress == Address(host: "a", port: 7))
        #expect(!roster.topology(leader: NodeID(1)) { _ in true }.own.isUp)
    }

    @Test(arguments: [
        ("10.0.0.9:6379", nil, "10.0.0.9:6379"), ("0.0.0.0:6379", nil, "node-1:6379"),
        ("[::]:6379", nil, "node-1:6379"),
        ("0.0.0.0:6379", "limits.example:16379", "limits.example:16379"),
    ])
    func theAnnouncedAddress(resp: String, announce: String?, expected: String) throws {
        var options: NodeOptions = try NodeOptions(
            node: 1, members: Member.parse(list: "1=node-1:7101"), dataFolder: "d")
        options.resp = try Address(resp)
        options.respAnnounce = try announce.map { try Address($0) }
        #expect(options.facts.respAddress?.description == expected)
    }
}
