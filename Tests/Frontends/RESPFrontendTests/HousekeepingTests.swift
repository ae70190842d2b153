import MillraceAccessTokens
import MillraceRESPFrontend
import Testing

/// The commands that Redis clients send when they connect. The replies are those of Redis 7.
@Suite struct HousekeepingTests {
    static func protected() throws -> Conversation {
        var options = RESPServer.Options()
        options.access = PortAccess(password: "s3cret", setting: "--resp-password")
        return Conversation(try TestNode(), options)
    }

    @Test(arguments: [
        ("PING", "+PONG"), ("ping \"a b\"", "$3|a b"),
        ("PING a b", "-ERR wrong number of arguments for 'ping' command"),
        ("ECHO x", "$1|x"), ("ECHO", "-ERR wrong number of arguments for 'echo' command"),
        ("SELECT 0", "+OK"), ("SELECT 15", "+OK"), ("SELECT 16", "-ERR DB index is out of range; use 0 to 15"),
        ("SELECT -1", "-ERR DB index is out of range; use 0 to 15"),
        ("SELECT x", "-ERR value is not an integer or out of range"),
        ("ROLE", "*3|$6|master|:0|*0"), ("READONLY", "+OK"), ("CLIENT TRACKING ON OPTIN", "+OK"),
        ("CLIENT NO-EVICT ON", "+OK"), ("CLIENT NO-TOUCH ON", "+OK"), ("CLIENT CAPA redirect", "+OK"),
        ("CLIENT TRACKING", "-ERR wrong number of arguments for 'client|tracking' command"),
        ("CLIENT ID 1", "-ERR wrong number of arguments for 'client|id' command"),
        ("CLIENT ID", ":1"), ("CLIENT GETNAME", "$-1"),
        ("CLIENT SETNAME", "-ERR wrong number of arguments for 'client|setname' command"),
        ("CLIENT SETNAME \"a b\"", "-ERR Client names cannot contain spaces, newlines or special characters."),
        ("CLIENT SETINFO LIB-NAME x", "+OK"), ("CLIENT SETINFO LIB-VER 1.0", "+OK"),
        ("CLIENT SETINFO LIB-NAME \"x y\"", "-ERR lib-name cannot contain spaces, newlines or special characters."),
        ("CLIENT SETINFO other x", "-ERR Unrecognized option 'other'"),
        ("CLIENT LIST", "-ERR unknown subcommand 'LIST'. Try CLIENT HELP."),
        ("COMMAND COUNT", ":56"), ("COMMAND DOCS", "*0"), ("COMMAND INFO nope", "*1|$-1"),
        ("COMMAND INFO ping", "*1|*10|$4|ping|:-1|*1|+fast|:0|:0|:0|*0|*0|*0|*0"),
        ("COMMAND NOPE", "-ERR unknown subcommand 'NOPE'. Try COMMAND HELP."),
        ("RESET", "+RESET"), ("HELLO 4", "-NOPROTO unsupported protocol version"),
        ("HELLO x", "-ERR Protocol version is not an integer or out of range"),
        ("HELLO 3 NOPE", "-ERR Syntax error in HELLO option 'NOPE'"),
        ("AUTH a b c", "-ERR syntax error"), ("AUTH default x", "+OK"),
        ("AUTH other x", "-WRONGPASS invalid username-password pair or user is disabled."),
        (
            "AUTH x",
            "-ERR AUTH <password> called without any password configured for the default user. Are you sure your "
                + "configuration is correct?"
        ),
    ])
    func answers(command: String, answer: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send(command) == answer)
    }

    @Test(arguments: ["CLIENT", "COMMAND", "SCRIPT", "SENTINEL"])
    func theHelpThatErrorsNameExists(command: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("\(command) NOPE").hasSuffix("Try \(command) HELP."))
        let help = conversation.send("\(command) help")
        #expect(help.hasPrefix("*") && help.contains("|\(command) "), "\(help)")
    }

    @Test(arguments: [
        ("GETDEL", "use DEL"), ("flushdb", "use DEL"), ("TYPE", "use GET"), ("HINCRBY", "INCREX key UBOUND"),
        ("GETEX", "use EXPIRE"), ("mset", "use SET"),
        ("ZADD", "CL.THROTTLE key"), ("WATCH", "without WATCH"), ("FCALL", "EVAL"), ("SCAN", "hashes of keys"),
        ("CLUSTER", "This instance has cluster support disabled"), ("LPUSH", "COMMAND LIST"),
    ])
    func aMissingCommandNamesTheWayThatWorks(command: String, way: String) throws {
        var conversation = Conversation(try TestNode())
        let answer = conversation.send("\(command) k")
        #expect(answer.hasPrefix("-ERR unknown command '\(command)'; ") && answer.contains(way), "\(answer)")
    }

    @Test(arguments: [
        ("server", "redis_version:7.2.0"), ("server", "redis_mode:standalone"), ("REPLICATION", "role:master"),
        ("persistence", "loading:0"), ("cluster", "cluster_enabled:0"),
        ("sentinel", "master0:name=millrace,status=ok,address=127.0.0.1:6380,slaves=0,sentinels=1"),
    ])
    func infoHasWhatClientsRead(section: String, line: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("INFO \(section)").contains("|\(line)|"))
        #expect(conversation.send("INFO").contains("|\(line)|"))
    }

    @Test func helloChoosesTheProtocolVersion() throws {
        var conversation = Conversation(try TestNode())
        let fields =
            "$6|server|$8|millrace|$7|version|$5|0.1.0|$5|proto|:%|$2|id|:1|$4|mode|$10|standalone|$4|role|$6|master"
            + "|$7|modules|*0"
        func hello(_ head: String, _ proto: Int) -> String {
            head + "|" + fields.split(separator: "%").joined(separator: "\(proto)")
        }
        #expect(conversation.send("HELLO") == hello("*14", 2))
        #expect(conversation.send("HELLO 3 SETNAME me") == hello("%7", 3))
        #expect(conversation.send("CLIENT GETNAME") == "$2|me")
        #expect(conversation.send("HELLO") == hello("%7", 3), "without a number it stays as it is")
        #expect(conversation.send("COMMAND INFO nope") == "*1|_")
        #expect(conversation.send("RESET\nCLIENT GETNAME") == "+RESET|$-1")
        #expect(conversation.send("HELLO 2") == hello("*14", 2))
    }

    @Test func clientsMustSendThePassword() throws {
        var conversation = try Self.protected()
        #expect(conversation.send("PING") == "-NOAUTH Authentication required.")
        #expect(conversation.send("CL.THROTTLE a 1 1 1") == "-NOAUTH Authentication required.")
        #expect(
            conversation.send("HELLO 3").hasPrefix("-NOAUTH HELLO must be called with the client already authenticated")
        )
        for wrong in [
            "AUTH wrong", "AUTH s3cre", "AUTH s3crets", "AUTH \"\"", "AUTH other s3cret", "HELLO 3 AUTH default wrong",
        ] {
            #expect(conversation.send(wrong) == "-WRONGPASS invalid username-password pair or user is disabled.")
        }
        #expect(conversation.session.counts[.notAuthenticated] == 9)
        #expect(conversation.send("AUTH s3cret\nPING") == "+OK|+PONG")
        #expect(conversation.send("RESET\nPING") == "+RESET|-NOAUTH Authentication required.")
        #expect(conversation.send("AUTH default s3cret\nPING") == "+OK|+PONG")
    }

    @Test func helloMayContainThePassword() throws {
        var conversation = try Self.protected()
        #expect(conversation.send("HELLO 3 AUTH default s3cret").hasPrefix("%7|"))
        #expect(conversation.send("PING") == "+PONG")
    }

    @Test func commandsMustBeShortBeforeAuthentication() throws {
        var conversation = try Self.protected()
        #expect(
            conversation.send("*2\n$4\nAUTH\n$4097") == "-ERR Protocol error: too big command before authentication")
        #expect(conversation.session.isEnding == true)
        var other = try Self.protected()
        #expect(other.send("AUTH s3cret\n*2\n$4\nECHO\n$20\n01234567890123456789") == "+OK|$20|01234567890123456789")
    }

    @Test func browsersAreDisconnected() throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("POST / HTTP/1.1\nHost: x\nPING") == "")
        #expect(conversation.session.isEnding == true)
    }

    @Test func infoShowsTheState() throws {
        var conversation = Conversation(try TestNode())
        _ = conversation.send("PING")
        conversation.totals.take(&conversation.session.counts)
        let info = conversation.send("INFO")
        for line in [
            "# Server", "server_name:millrace", "maxclients:10000", "commands:1", "decided_here:0", "cluster_formed:1",
            "rules:4",
        ] {
            #expect(info.split(separator: "|").contains(Substring(line)), "\(line) in \(info)")
        }
        #expect(conversation.send("INFO millrace") == "$39|# Millrace|cluster_formed:1|rules:4|")
        #expect(conversation.send("INFO nothing") == "$0|")
    }
}
