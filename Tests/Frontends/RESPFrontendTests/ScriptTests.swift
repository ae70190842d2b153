import MillraceRESPFrontend
import Testing

@Suite struct ScriptTests {
    private static let line = "return redis.call('cl.throttle', KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])"
    /// From `sha1sum`.
    private static let digest = "bcc4404f8a60c4006e2d4a7802921e01e6503257"
    private static let input = ["1", "user:1", "4", "5", "60", "1"]
    private static let admitted = "*5|:0|:5|:4|:-1|:12"

    @Test(arguments: [
        line, #"return redis.call("CL.THROTTLE",KEYS[1],ARGV[1],ARGV[2],ARGV[3],ARGV[4]);"#,
        "\r\n\treturn redis . pcall (\r\n [[cl.throttle]] , KEYS [ 1 ], unpack(ARGV) )\r\n",
        "#!lua\n-- a comment\n--[[ and\nanother ]] return server.call('gcra', 'user:1', 4, '5', 60.0) -- the end",
        "local key = KEYS[1]\nlocal n = tonumber(ARGV[1]); return redis.call('cl.throttle', key, n, ARGV[2], 60)",
        "local reply = redis.call('cl.throttle', tostring(KEYS[1]), unpack(ARGV)) return reply",
    ])
    func aScriptThatReturnsOneCallIsThatCall(script: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send(words: ["EVAL", script] + Self.input) == Self.admitted)
        #expect(conversation.send("CL.THROTTLE user:1 4 5 60") == "*5|:0|:5|:3|:-1|:24", "it has the same key")
    }

    @Test(arguments: [
        "", "return 1", line + "[1]", line + " == 0", line + " return 1", String(line.dropFirst(7)),
        String(line.dropLast()), "return redis.call('auth', 'x')", "return redis.call('eval', KEYS[1], 0)",
        "return redis.call(ARGV[1], KEYS[1])", "return redis.call('cl.throttle', 'a' .. KEYS[1], 4, 5, 60)",
        "return redis.call('cl.throttle', KEYS[1], ARGV[1] - 1, 5, 60)",
        "return redis.call('cl.throttle', key, 4, 5, 60)", #"return redis.call('cl.throttle', 'a\n', 4, 5, 60)"#,
        "return redis.call('cl.throttle', unpack(KEYS), 4, 5, 60)", "return redis.call('cl.throttle', 'k",
        "local KEYS = 'a' " + line, "local a = redis.call('cl.throttle', 'k', 4, 5, 60) " + line, "--[[ " + line,
        "return redis.call('cl.throttle', KEYS[99999999999999999999], 4, 5, 60)",
    ])
    func otherScriptsAreToldTheFormThatWorks(script: String) throws {
        var conversation = Conversation(try TestNode())
        for command in [["EVAL", script] + Self.input, ["SCRIPT", "LOAD", script]] {
            #expect(conversation.send(words: command).contains("only return one call, such as: return redis.call("))
        }
        #expect(conversation.session.counts[.submitted] == 0)
    }

    @Test(arguments: [
        (["1", "k", "4", "5", "60"], "-ERR the script uses ARGV[4], which the command does not have"),
        (["0", "4", "5", "60", "1"], "-ERR the script uses KEYS[1]"), (["2", "k"], "-ERR the number of keys"),
        (["-1"], "-ERR the number of keys"), (["x"], "-ERR the number of keys"),
        (["1", "k", "4", "x", "60", "1"], "-ERR Couldn't parse as integer: x"),
    ])
    func wrongInput(input: [String], answer: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send(words: ["EVAL", Self.line] + input).hasPrefix(answer))
    }

    @Test func aScriptCannotMakeACommandAboveTheLimits() throws {
        var conversation = Conversation(try TestNode())
        let script = "return redis.call('gcra', ARGV[1], ARGV[1], ARGV[1], ARGV[1], ARGV[1], unpack(ARGV))"
        for input in [
            [String(repeating: "1", count: 16_000)], Array(repeating: "1", count: ParserLimits.standard.arguments - 3),
        ] {
            #expect(conversation.send(words: ["EVAL", script, "0"] + input).hasPrefix("-ERR the script's call is too"))
        }
    }

    @Test(arguments: [["SCRIPT", "LOAD", line], ["EVAL", line, "1", "other", "4", "5", "60", "1"]])
    func allConnectionsCanCallAKnownScriptByItsDigest(loading: [String]) throws {
        let (node, state) = (try TestNode(), ServerState(.alone))
        var first = Conversation(node, state: state)
        var second = Conversation(node, state: state)
        #expect(second.send(words: ["EVALSHA", Self.digest] + Self.input).hasPrefix("-NOSCRIPT "))
        #expect(first.send(words: loading) == (loading[0] == "EVAL" ? Self.admitted : "$40|\(Self.digest)"))
        #expect(second.send(words: ["EVALSHA", Self.digest.uppercased()] + Self.input) == Self.admitted)
        #expect(second.send("SCRIPT EXISTS \(Self.digest) a") == "*2|:1|:0")
        #expect(first.send("SCRIPT FLUSH SYNC\nSCRIPT EXISTS \(Self.digest)") == "+OK|*1|:0")
    }

    @Test func aFullCacheForgetsLoadedScriptsLast() throws {
        var conversation = Conversation(try TestNode())
        _ = conversation.send(words: ["SCRIPT", "LOAD", Self.line])
        for i in 0...ScriptCache.capacity { _ = conversation.send(words: ["EVAL", Self.line + "--\(i)"] + Self.input) }
        for i in 1..<ScriptCache.capacity { _ = conversation.send(words: ["SCRIPT", "LOAD", Self.line + "--- \(i)"]) }
        #expect(conversation.send("SCRIPT EXISTS \(Self.digest)") == "*1|:1")
        _ = conversation.send(words: ["SCRIPT", "LOAD", Self.line + " "])
        #expect(conversation.send("SCRIPT EXISTS \(Self.digest)") == "*1|:0")
    }

    @Test func scriptsWorkInTransactionsAndDatabases() throws {
        var conversation = Conversation(try TestNode())
        let call = "EVAL \"\(Self.line)\" " + Self.input.joined(separator: " ")
        #expect(
            conversation.send("MULTI\n\(call)\nSELECT 2\n\(call)\nEXEC")
                == "+OK|+QUEUED|+QUEUED|+QUEUED|*3|\(Self.admitted)|+OK|\(Self.admitted)")
    }
}
