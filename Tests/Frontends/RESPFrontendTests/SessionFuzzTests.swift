import FrontendTestSupport
import MillraceBasics
import MillraceLimiterCore
import MillraceRESPFrontend
import MillraceSlots
import TestSupport
import Testing

/// Neither malformed input nor impossible decisions can end the node.
@Suite struct SessionFuzzTests {
    static func array(_ arguments: String...) -> String {
        "*\(arguments.count)\r\n" + arguments.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
    }

    static let corpus = [
        array("CL.THROTTLE", "user:42", "15", "30", "60"), array("GCRA", "k", "9", "10", "1.5", "TOKENS", "2"),
        array("CL.THROTTLE", "k", "0", "1", "1152921504", "1"),
        array("CL.THROTTLE", "k", "4", "1", "40", "6") + array("PING"),
        array("MR.ACQUIRE", "api", "k", "1", "CRITICAL"),
        array("MR.ACQUIRE", "slow", "k") + array("MR.ACQUIRE", "slow", "k", "0"),
        array("HELLO", "3", "AUTH", "default", "s", "SETNAME", "n") + array("COMMAND"),
        array("MR.ENTER", "render", "gpu", "CLIENT", "ann", "WAIT", "50") + array("PING"),
        array("MR.RENEW", String(repeating: "a", count: 32)) + array("MR.LEAVE", String(repeating: "0", count: 32)),
        array("CLIENT", "SETINFO", "LIB-VER", "1"),
        array("COMMAND", "INFO", "PING", "X") + array("INFO", "stats"),
        array("ECHO", "") + array("RESET") + array("QUIT"),
        "cl.throttle a 1 2 3\r\nping \"a\\x41\\n\" \r\nselect 0\n", "mr.acquire vip 'boss' 100\r\nhello 3\r\ninfo\r\n",
        "multi\r\n" + String(repeating: "cl.throttle a 1 2 3\r\n", count: 9) + "select 3\r\nexec\r\n",
        array("MULTI") + array("MR.ENTER", "render", "gpu") + array("HELLO", "3") + array("EXEC") + array("DISCARD"),
        array("EVAL", "return redis.call('cl.throttle', KEYS[1], unpack(ARGV))", "1", "k", "4", "5", "60"),
        #"eval "local k = [[a]] --[[b]] return redis.pcall('gcra', k, tonumber(ARGV[1]), 1, -1.5);" 0 4"# + "\r\n",
        "script load \"return redis.call('mr.acquire', 'a\\\\'', KEYS[1])\"\r\nscript exists a\r\nevalsha a 0\r\n",
        "sentinel masters\r\nsentinel sentinels millrace\r\nrole\r\n",
        "subscribe a +switch-master\r\npsubscribe *\r\nping\r\nunsubscribe\r\npunsubscribe\r\nreset\r\n",
        array("INCREX", "k", "BYINT", "2", "LBOUND", "0", "UBOUND", "5", "SATURATE", "PX", "900", "ENX"),
        "increx k ubound 9 exat 1020\r\nincrex k byint -1\r\nget k\r\nttl k\r\npttl k\r\nincrex k byfloat 1 persist\r\n",
        "cl.throttle k 1 2 3\r\ndel k j k\r\nmulti\r\nunlink k\r\nget k\r\nexec\r\nmr.acquire api k 1 plan pro\r\n",
        "set k -5 nx get px 90\r\nincrby k 9223372036854775807\r\nexpireat k 9 gt\r\nmget k j\r\nhgetall k\r\n",
        "multi\r\ndecr k\r\nincrex k ubound 2 saturate ex 1\r\nsetex k 1 x\r\nping\r\nexpiretime k\r\nexec\r\n",
        "*0\r\n*-1\r\n\r\n*1\r\n$4\r\nping\r\n",
    ]

    @Test func mutatedCommandsNeverTrap() throws {
        let words = [
            "\r\n", "*", "$", "$0\r\n\r\n", "*64\r\n", "*65\r\n", "*1025\r\n", "*1026\r\n", "$16384\r\n", "$16385\r\n",
            "\"", "'", "\\x", "\u{0}",
        ]
        var mutator = Mutator(corpus: Self.corpus, words: words, seed: 1)
        var random = SplitMix64(seed: 2)
        var node = try TestNode()
        var options = RESPServer.Options()
        options.maximumWaiting = 8
        var conversation = Conversation(node, options)
        let answers: [SlotAnswer] = [
            .granted(slot: 0, generation: .max, lease: .max), .givenBack, .unknown, .refused(.noSlots), .refused(.full),
            .unavailable(.overloaded),
        ]
        for n in FuzzRun("Redis commands", usually: 32_000) {
            // A new node has full buckets again.
            if n % 4_000 == 0 { node = try TestNode() }
            if conversation.session.isEnding || n % 4_000 == 0 { conversation = Conversation(node, options) }
            var bytes = mutator.next()[...]
            while !bytes.isEmpty {
                let piece = bytes.prefix(1 + mutator.below(bytes.count))
                bytes = bytes.dropFirst(piece.count)
                conversation.feed(Array(piece))
                while conversation.executePlainCommands() || !conversation.session.requests.isEmpty {
                    for request in conversation.takeRequests() {
                        let decision =
                            mutator.below(2) == 0
                            ? node.limiter.decide(request) : StrayDecisionTests.anyDecision(&random)
                        let place = conversation.place(request)
                        if conversation.session.decided(place, decision) > 0 { conversation.session.due(place) }
                    }
                    conversation.feed([])
                }
                for (reply, _) in conversation.session.slotRequests {
                    _ = conversation.session.answered(reply, answers[mutator.below(answers.count)])
                }
                conversation.session.slotRequests = []
                conversation.session.writeReplies()
                conversation.session.output.removeAll()
                if conversation.unreadCount > ParserLimits.standard.command { Issue.record("input \(n) is kept") }
            }
        }
    }
}
