import MillraceBasics
import MillraceNodeRuntime
import MillraceRESPFrontend
import Testing

@testable import MillraceServer

struct KnownNodesTests {
    private static let address = Address(host: "fd00::2", port: 6_379)
    private let serving = NodeFacts(version: "0.7.0-rc.1", respAddress: address, phase: .serving)
    private var knownNodes: KnownNodes {
        KnownNodes(node: NodeID(1), facts: NodeFacts(version: "0.2.0", respAddress: nil))
    }

    @Test func factsTravelAndLaterVersionsMayAddSome() {
        #expect(NodeFacts(decoding: serving.encoded[...]) == serving)
        #expect(NodeFacts(decoding: (serving.encoded + [1, 2, 3])[...]) == serving)
        var refusing: NodeFacts = serving
        refusing.isRulesFileRefused = true
        #expect(NodeFacts(decoding: refusing.encoded[...]) == refusing)
        for count in 0..<serving.encoded.count {
            #expect(NodeFacts(decoding: serving.encoded.prefix(count)) == nil)
        }
    }

    @Test(arguments: [("0.5.0", true), ("0.3.0-rc.1", true), ("0.6.0", false), ("0.10.0", false), ("1.0.0", false)])
    func aPeerBeforeTheLastReleaseIsRefusedWithTheRemedy(version: String, isRefused: Bool) {
        var knownNodes: KnownNodes = knownNodes
        // The refused releases end their facts after `disk`.
        let facts: [UInt8] = NodeFacts(version: version, respAddress: nil).encoded
        knownNodes.introduced(NodeID(2), with: facts.dropLast(isRefused ? 10 : 0))
        #expect(knownNodes.objection(to: NodeID(2))?.contains("stop all nodes") == (isRefused ? true : nil))
        #expect(knownNodes.notReadyReason(given: "no leader")?.contains(version) == isRefused)
        #expect(knownNodes.notReadyReason(given: nil) == nil)
    }

    @Test func onlyANodeThatAMajorityOutvotesIsNotReady() {
        var (knownNodes, peer) = (knownNodes, NodeFacts(version: "0.6.0", respAddress: nil))
        peer.digests = [StateDigest(entry: 9, checksum: 2)]
        knownNodes.digested(StateDigest(entry: 9, checksum: 1))
        knownNodes.introduced(NodeID(2), with: peer.encoded[...])
        #expect(knownNodes.comparison?.different.count == 2 && knownNodes.notReadyReason(given: nil) == nil)
        knownNodes.introduced(NodeID(3), with: peer.encoded[...])
        #expect(knownNodes.comparison?.different == [NodeID(1)] && knownNodes.notReadyReason(given: nil) != nil)
    }

    @Test(arguments: ["", "1\u{1B}[2J", "1\r\n+OK", "1\"}", String(repeating: "1", count: 65)])
    func aVersionIsPlainText(version: String) {
        #expect(NodeFacts(decoding: NodeFacts(version: version, respAddress: nil).encoded[...]) == nil)
    }

    @Test func aPeerThatSaysNothingIsOfTheFirstVersion() {
        var knownNodes: KnownNodes = knownNodes
        #expect(knownNodes[NodeID(1)]?.version == "0.2.0" && knownNodes[NodeID(2)] == nil)
        knownNodes.introduced(NodeID(2), with: serving.encoded[...])
        #expect(knownNodes[NodeID(2)] == serving)
        knownNodes.introduced(NodeID(2), with: nil)
        #expect(knownNodes[NodeID(2)]?.version == "0.1.0" && knownNodes.objection(to: NodeID(2)) != nil)
        knownNodes.keep([NodeID(3)])
        #expect(knownNodes[NodeID(2)] == nil && knownNodes[NodeID(1)] != nil)
    }

    @Test func aPeerIsUpWhileItIsConnectedAndSaysThatItServes() {
        var knownNodes: KnownNodes = knownNodes
        func peer(isConnected: Bool = true) -> [Topology.Node] {
            knownNodes.topology(leader: nil) { _ in isConnected }.others
        }
        let down = Topology.Node(id: NodeID(2), address: Self.address, isUp: false)
        knownNodes.introduced(NodeID(2), with: serving.encoded[...])
        #expect(peer() == [Topology.Node(id: NodeID(2), address: Self.address, isUp: true)])
        #expect(peer(isConnected: false) == [down])
        knownNodes.connected(NodeID(2), hasIntroducedItself: true)
        #expect(peer().first?.isUp == true, "a silent connection works again")
        knownNodes.connected(NodeID(2), hasIntroducedItself: false)
        #expect(peer() == [down], "its port may not be open yet")
    }

    @Test func aStopIsFinal() {
        var knownNodes = KnownNodes(
            node: NodeID(1), facts: NodeFacts(version: "0.2.0", respAddress: Address(host: "a", port: 0)))
        knownNodes.stopBegan()
        knownNodes.respOpened(port: 7)
        #expect(knownNodes.own.phase == .stopping && knownNodes.own.respAddress == Address(host: "a", port: 7))
        #expect(!knownNodes.topology(leader: NodeID(1)) { _ in true }.own.isUp)
    }

    @Test(arguments: [
        ("10.0.0.9:6379", nil, "10.0.0.9:6379"), ("0.0.0.0:6379", nil, "node-1:6379"),
        ("[::]:6379", nil, "node-1:6379"),
        ("0.0.0.0:6379", "limits.example:16379", "limits.example:16379"),
    ])
    func theAnnouncedAddress(resp: String, announce: String?, expected: String) throws {
        var options = try NodeOptions(
            node: 1, members: Member.parse(list: "1=node-1:7101"), dataFolder: "d")
        options.resp = try Address(resp)
        options.respAnnounce = try announce.map { try Address($0) }
        #expect(options.facts.respAddress?.description == expected)
    }
}
