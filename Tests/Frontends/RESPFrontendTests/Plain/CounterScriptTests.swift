import FrontendTestSupport
import MillraceRESPFrontend
import Testing

@Suite struct CounterScriptTests {
    private static let usual: String =
        "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n"

    /// Each adds 1 to the key `k`, in a window of 60 s.
    @Test(arguments: [
        usual, usual.replacing("ARGV[1]", with: "60"), usual.replacing("ARGV[1]", with: "'60'"),
        usual.replacing("n == 1", with: "(1 == tonumber(n))"), usual.replacing("KEYS[1]", with: "ARGV[4]"),
        """
        local hits
        hits = redis.call("incr",KEYS[1]);
        if tonumber(hits)==1 then -- the first one
            redis.call("pexpire",KEYS[1],tonumber(ARGV[2]));
        end;
        return tonumber(hits);
        """,
        """
        local key = KEYS[1] local step = tonumber(ARGV[3])
        local total = tonumber(server.call('IncrBy', key, ARGV[3])) local window = ARGV[1]
        if total == step then server.call('Expire', KEYS[1], window) end return total
        """,
    ])
    func theUsualScriptCounts(script: String) throws {
        var conversation = Conversation(try TestNode())
        let call: [String] = ["EVAL", script, "1", "k", "60", "60000", "1", "k"]
        #expect(conversation.send(words: call) == ":1")
        conversation.node.clock.advance(seconds: 10)
        #expect(conversation.send(words: call) == ":2")
        #expect(conversation.send("GET k\nPTTL k") == "$1|2|:50000")
        conversation.node.clock.advance(seconds: 51)
        #expect(conversation.send(words: call) == ":1")
    }

    @Test(arguments: [
        ("n == 1", "n == 2"), ("n == 1", "n == '1'"), ("n == 1", "n >= 1"), ("n == 1", "n ~= 1"), ("n == 1", "m == 1"),
        ("n == 1", "(n == 1"), ("return n", "return n - 1"), ("return n", "return m"), ("return n", ""),
        ("'INCR'", "'DECR'"), ("'EXPIRE'", "'EXPIREAT'"), ("KEYS[1], ARGV", "KEYS[2], ARGV"), ("local n", "n"),
        ("ARGV[1])", "ARGV[1], 'GT')"), ("ARGV[1])", "ARGV[1] * 2)"), ("ARGV[1])", "unpack(ARGV))"), ("ARGV[1]", "n"),
        (" if", " local n = 1 if"), (" if", " local n if"), (" end", " else return 0 end"),
        ("'INCR', KEYS[1])", "'INCRBY', KEYS[1], 2)"),
        ("'INCR', KEYS[1]) if n == 1", "'INCRBY', KEYS[1], ARGV[1]) if n == ARGV[1]"),
    ])
    func aScriptThatDoesSomethingElseIsUnknown(old: String, new: String) throws {
        var conversation = Conversation(try TestNode())
        let script: String = Self.usual.replacing(old, with: new)
        #expect(conversation.send(words: ["EVAL", script, "2", "k", "j", "60"]).hasPrefix("-ERR Millrace runs no Lua"))
    }

    @Test(arguments: [
        (["1", "k"], "ARGV[1], which"), (["0", "60"], "KEYS[1], which"), (["1", "k", "0"], "as its window"),
        (["1", "k", "1.5"], "as its window"), (["1", "k", "nan"], "as its window"),
        (["1", "k", "\(Int64.max)"], "as its window"),
    ])
    func wrongInputCountsNothing(input: [String], error: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send(words: ["EVAL", Self.usual] + input).contains(error))
        #expect(conversation.send("EXISTS k") == ":0")
    }
}
