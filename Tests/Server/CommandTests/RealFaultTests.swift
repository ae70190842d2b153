import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore
import NIOEmbedded
import Testing

@testable import millrace

/// The faults of `millrace dev`, without processes.
@Suite struct RealFaultTests {
    private func scenario(_ text: String) throws(RuleFileError) -> DevScenario {
        try DevScenario(TextFile(name: "a.yaml", text: text), nodes: nil)
    }

    @Test func aScenarioGivesItsNodesRulesAndFaults() throws {
        let read: DevScenario = try scenario(
            """
            nodes: 5
            zones: {a: [1, 2]}
            rules: [{name: api, rate: 10/s}]
            load: [{rule: api, perSecond: 200}]
            faults:
              - {at: 5s, for: 20s, crash: a}
              - {at: 30s, partition: leader}
              - {at: 40s, for: 3s, slowDisk: 200ms}
            expect: {failed: 0}
            """)
        #expect(read.nodes == 5 && read.rules.map(\.name) == ["api"])
        #expect(read.faults.map(\.effect) == [.crash, .partition, .slowDisk(.milliseconds(200))])
        #expect(read.faults.map(\.target) == [.nodes([1, 2]), .leader, .nodes([1, 2, 3, 4, 5])])
    }

    @Test(arguments: [
        ("loss: 20%", "loss"), ("clockJump: 1h", "clockJump"), ("pause: nextLeader", "nextLeader"),
        ("powerLoss: 1", "powerLoss"),
    ])
    func whatOnlyTheSimulatorPlaysIsRefusedByName(fault: String, name: String) throws {
        let error = try #require(throws: RuleFileError.self) {
            try scenario("faults:\n  - {at: 1s, pause: 1}\n  - {at: 2s, \(fault)}")
        }
        #expect(error.problems.map(\.line) == [3])
        #expect("\(error)".contains("only the simulator plays '\(name)'"))
    }

    @Test func aFileWithoutFaultsIsRefused() {
        let error = #expect(throws: RuleFileError.self) { try scenario("nodes: 3") }
        #expect(error?.description.contains("field 'faults' is missing") == true)
    }

    @Test func aNodeRunsAgainWhenTheLastOfItsFaultsHasEnded() {
        var faults = FaultsInForce()
        faults.begin(1, .pause, at: [1, 2])
        faults.begin(2, .crash, at: [2, 3])
        faults.begin(3, .crash, at: [3])
        #expect((1...3).map(faults.process) == [.frozen, .down, .down])
        faults.end(2)
        #expect((1...3).map(faults.process) == [.frozen, .frozen, .down])
        faults.end(1)
        faults.end(3)
        #expect((1...3).map(faults.process) == [.running, .running, .running])
    }

    @Test func aPartitionCutsOnlyTheLinksAcrossItAndDelaysAddUp() {
        var faults = FaultsInForce()
        faults.begin(1, .partition, at: [1, 2])
        faults.begin(2, .delay(.milliseconds(10)), at: [3, 4])
        faults.begin(3, .slowDisk(.seconds(1)), at: [1])
        #expect(faults.link(between: 1, and: 2) == .open(delay: .zero))
        #expect(faults.link(between: 2, and: 3) == .cut && faults.link(between: 3, and: 2) == .cut)
        #expect(faults.link(between: 3, and: 4) == .open(delay: .milliseconds(20)))
        #expect(faults.link(between: 5, and: 4) == .open(delay: .milliseconds(10)))
        #expect((1...2).map(faults.diskDelay) == [.seconds(1), .zero])
    }

    @Test func aDelayedLinkDeliversInBothDirectionsAfterItsDelay() throws {
        let wire = try Wire(.open(delay: .milliseconds(50)))
        try wire.exchange("a")
        #expect(try wire.arrivals(after: .milliseconds(49)) == [])
        #expect(try wire.arrivals(after: .milliseconds(1)) == ["in a", "out a"])
    }

    @Test func aCutLinkDeliversInOrderWhenItWorksAgain() throws {
        let wire = try Wire(.cut)
        try wire.exchange("a")
        #expect(try wire.arrivals(after: .milliseconds(4_900)) == [])
        wire.link = .open(delay: .zero)
        try wire.exchange("b")
        #expect(try wire.arrivals(after: .milliseconds(10)) == ["in a", "in b", "out a", "out b"])
        try wire.exchange("c")
        #expect(try wire.arrivals(after: .zero) == ["in c", "out c"])
    }

    @Test func aLinkThatStaysCutLosesItsConnection() throws {
        let wire = try Wire(.cut)
        try wire.exchange("a")
        #expect(try wire.arrivals(after: FaultyLink.patience + .milliseconds(10)) == [])
        #expect(!wire.channel.isActive)
    }

    /// A connection with a ``FaultyLink``, in virtual time.
    private final class Wire {
        let channel = EmbeddedChannel()
        var link: FaultBoard.Link

        init(_ link: FaultBoard.Link) throws {
            self.link = link
            try channel.pipeline.syncOperations.addHandler(FaultyLink { [unowned self] _ in self.link })
            try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 7_101)).wait()
        }

        /// Both ends send this text.
        func exchange(_ text: String) throws {
            try channel.writeInbound(ByteBuffer(string: text))
            channel.writeAndFlush(ByteBuffer(string: text), promise: nil)
        }

        func arrivals(after time: TimeAmount) throws -> [String] {
            channel.embeddedEventLoop.advanceTime(by: time)
            var texts: [String] = []
            while let bytes: ByteBuffer = try channel.readInbound() { texts.append("in " + String(buffer: bytes)) }
            while let bytes: ByteBuffer = try channel.readOutbound() { texts.append("out " + String(buffer: bytes)) }
            return texts
        }
    }
}
