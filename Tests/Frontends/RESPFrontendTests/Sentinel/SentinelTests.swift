import MillraceRESPFrontend
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@Suite struct SentinelTests {
    private static let message = "$14|+switch-master|$24|millrace n2 7002 n3 7003"

    private static func id(_ node: Int) -> String { "$40|" + String(repeating: "0", count: 39) + "\(node)" }

    private static func conversation(_ topology: Topology, _ options: RESPServer.Options = .init()) throws
        -> Conversation
    {
        Conversation(try TestNode(), options, state: ServerState(topology))
    }

    /// The primary moves from node 2 to node 3.
    private static func move() throws -> SentinelView.Move {
        try #require(ServerState(.three(leader: 2)).update(.three(leader: 3), now: 0))
    }

    @Test func clientsFindThePrimaryAndTheOtherNodes() throws {
        var conversation = try Self.conversation(.three(leader: 2, down: [3]))
        #expect(conversation.send("SENTINEL get-master-addr-by-name millrace") == "*2|$2|n2|$4|7002")
        let primary =
            "$4|name|$8|millrace|$2|ip|$2|n2|$4|port|$4|7002|$5|runid|\(Self.id(2))|$5|flags|$6|master"
            + "|$13|role-reported|$6|master|$10|num-slaves|$1|0|$19|num-other-sentinels|$1|2|$6|quorum|$1|2"
        #expect(conversation.send("SENTINEL MASTER millrace") == "*18|" + primary)
        #expect(
            conversation.send("SENTINEL SENTINELS millrace")
                == "*2|*10|$4|name|\(Self.id(2))|$2|ip|$2|n2|$4|port|$4|7002|$5|runid|\(Self.id(2))"
                + "|$5|flags|$8|sentinel"
                + "|*10|$4|name|\(Self.id(3))|$2|ip|$2|n3|$4|port|$4|7003|$5|runid|\(Self.id(3))"
                + "|$5|flags|$28|s_down,sentinel,disconnected")
        #expect(conversation.send("SENTINEL REPLICAS millrace\nSENTINEL SLAVES millrace") == "*0|*0")
        #expect(conversation.send("SENTINEL MYID") == Self.id(1))
        #expect(
            conversation.send("SENTINEL MASTER mymaster")
                == "-ERR No such master with that name; use 'millrace', or set --sentinel-name")
        #expect(conversation.send("HELLO 3\nSENTINEL MASTERS").hasSuffix("|*1|%9|" + primary))
    }

    @Test func aNodeThatKnowsNoPrimaryLetsClientsAskTheNext() throws {
        var conversation = try Self.conversation(.three(leader: nil))
        #expect(conversation.send("SENTINEL get-master-addr-by-name millrace\nSENTINEL MASTERS") == "*-1|*0")
        #expect(conversation.send("SENTINEL MASTER millrace").hasPrefix("-CLUSTERDOWN "))
    }

    @Test func sentinelsNeedThePasswordToo() throws {
        var conversation = try HousekeepingTests.protected()
        #expect(conversation.send("SENTINEL MASTERS").hasSuffix("the same password for Sentinels."))
        #expect(conversation.send("SUBSCRIBE +switch-master").hasPrefix("-NOAUTH "))
        #expect(conversation.send("AUTH s3cret\nSENTINEL MASTERS").hasPrefix("+OK|*1|"))
    }

    @Test func aSubscriberOfVersion2OnlyListens() throws {
        var conversation = try Self.conversation(.alone)
        #expect(
            conversation.send("SUBSCRIBE +switch-master a a")
                == "*3|$9|subscribe|$14|+switch-master|:1|*3|$9|subscribe|$1|a|:2|*3|$9|subscribe|$1|a|:2")
        #expect(conversation.send("PING\nPING x") == "*2|$4|pong|$0||*2|$4|pong|$1|x")
        #expect(conversation.send("MULTI").hasPrefix("-ERR Can't execute 'multi'"))
        #expect(conversation.session.announce(try Self.move()) == true)
        #expect(conversation.take() == "*3|$7|message|" + Self.message)
        #expect(
            conversation.send("UNSUBSCRIBE\nUNSUBSCRIBE\nPING")
                == "*3|$11|unsubscribe|$14|+switch-master|:1|*3|$11|unsubscribe|$1|a|:0|*3|$11|unsubscribe|$-1|:0|+PONG"
        )
        #expect(conversation.session.announce(try Self.move()) == true)
        #expect(conversation.take() == "")
    }

    @Test func inVersion3AMessageComesBetweenWholeReplies() throws {
        var conversation = try Self.conversation(.alone)
        #expect(
            conversation.send("HELLO 3\nSUBSCRIBE +switch-master").hasSuffix(">3|$9|subscribe|$14|+switch-master|:1"))
        conversation.feed(Array("MULTI\r\nCL.THROTTLE k 0 1 60\r\nPING\r\nEXEC\r\n".utf8))
        #expect(conversation.session.announce(try Self.move()) == true)
        #expect(
            conversation.send("") == "+OK|+QUEUED|+QUEUED|*2|*5|:0|:1|:0|:-1|:60|+PONG|>3|$7|message|" + Self.message)
    }

    @Test(arguments: [
        ("*r", true), ("[-+]switch-[a-n]aster", true), ("[^+]switch*", false), ("\\+sw*", true), ("[", false),
        ("+s*-*r", true), ("?switch-master*", true), ("+switch-master", true), ("+switch", false),
        ("*x*", false), ("+switch-master?", false),
    ])
    func patterns(pattern: String, matches: Bool) throws {
        var conversation = try Self.conversation(.alone)
        let name = "$\(pattern.count)|\(pattern)"
        #expect(conversation.send("PSUBSCRIBE \(pattern)") == "*3|$10|psubscribe|\(name)|:1")
        #expect(conversation.session.announce(try Self.move()) == true)
        #expect(conversation.take() == (matches ? "*4|$8|pmessage|\(name)|\(Self.message)" : ""))
    }

    @Test func subscriptionsAndMessagesHaveLimits() throws {
        var options = RESPServer.Options()
        options.maximumWaiting = 1
        var conversation = try Self.conversation(.alone, options)
        let long = String(repeating: "x", count: Subscriptions.maximumNameBytes)
        #expect(conversation.send("SUBSCRIBE \(long)x").hasPrefix("-ERR a connection may subscribe to 32"))
        let channels = ["+switch-master", long] + (2..<Subscriptions.maximumCount).map { "c\($0)" }
        #expect(conversation.send("HELLO 3\nSUBSCRIBE " + channels.joined(separator: " ")).hasSuffix(":32"))
        #expect(conversation.send("PSUBSCRIBE *").hasPrefix("-ERR a connection may subscribe to 32"))
        conversation.feed(Array("CL.THROTTLE k 0 1 60\r\n".utf8))
        #expect(conversation.session.announce(try Self.move()) == false)
    }

    @Test(arguments: [("SUBSCRIBE +switch-master", true), ("PING", false)])
    func aSubscriberIsNeverIdle(command: String, staysOpen: Bool) throws {
        let channel = try VirtualConnection(.init(idleTimeout: .seconds(1))).channel
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        try channel.writeInbound(ByteBuffer(string: command + "\r\n"))
        channel.embeddedEventLoop.advanceTime(by: .seconds(10))
        #expect(channel.isActive == staysOpen)
    }

    @Test("A subscriber hears of a new primary", .inRealTime)
    func overASocket() async throws {
        let server = try await RunningServer(try TestNode()) { $0.topology = .three(leader: 2) }
        let confirmation = "*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n"
        let subscriber = try await TestClient(server.address)
        try await subscriber.send("SUBSCRIBE +switch-master\r\n")
        #expect(await subscriber.receive(confirmation) == confirmation)
        server.update(.three(leader: 3))
        let expected = "*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n$24\r\nmillrace n2 7002 n3 7003\r\n"
        #expect(await subscriber.receive(expected) == expected)
        await server.stop()
    }

    @Test("A node without an announced address names the one that the client used", .inRealTime)
    func alone() async throws {
        let server = try await RunningServer(try TestNode())
        let client = try await TestClient(server.address)
        try await client.send("SENTINEL GET-MASTER-ADDR-BY-NAME millrace\r\nQUIT\r\n")
        let port = String(try #require(server.address.port))
        #expect(await client.receiveToEnd() == "*2\r\n$9\r\n127.0.0.1\r\n$\(port.count)\r\n\(port)\r\n+OK\r\n")
        await server.stop()
    }
}
