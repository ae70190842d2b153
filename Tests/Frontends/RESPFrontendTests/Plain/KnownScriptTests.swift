import FrontendTestSupport
import MillraceBasics
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceRESPFrontend

@Suite struct KnownScriptTests {
    /// Each step is a call with its reply, or seconds to wait. A call is a command, or a script's name with its keys
    /// and arguments. `"` repeats the last one. The replies lack the lengths of arrays and strings.
    private static let stories: [String] = [
        #"limits-fixed k 60 2 > :2; 10; " > :4; TTL k > :50; 51; limits-fixed k 60 1 > :1"#,
        #"INCR a:1 > :1; INCR a:2:3 > :1; INCR ab:1 > :1; limits-clear a:* > :2; EXISTS a:1 a:2:3 ab:1 > :1"#,
        #"django-redis k 1 > nil; SET k 0 EX 9 > +OK; django-redis k 2 > :2; TTL k > :9"#,
        #"fastapi-limiter k 2 5000 > :0; " > :0; 1; " > :4000; 4; " > :1; GET k > 2"#,
        #"laravel-add k 0 60 > +OK; laravel-add k 5 9 > nil; GET k > 0; TTL k > :60"#,
        #"DECR k > :-1; express k 0 5000 > :1 :5000; 1; " > :2 :4000; express k 1 5000 > :3 :5000"#,
        #"express-look k > nil :-2; INCR k > :1; express-4.1 k 0 5000 > :2 :5000; express-look k > 2 :5000"#,
        #"rate-limiter-flexible k 3 5 > :3 :5000; 1; rate-limiter-flexible k -4 5 > :-1 :4000"#,
        #"fastify-look k > :0 :0; fastify k 5000 1 false true > :1 :5000; 1; " > :2 :5000; " > :3 :10000"#,
        #"fastify k 5000 2 true true > :1 :5000; 1; " > :2 :4000; " > :3 :5000; fastify-look k > :3 :5000"#,
        #"kong k 60 > :0; " > :1; TTL k > :60; kong-sync j 4 9000 > nil; kong-sync j 1 9999 > nil; EXPIRETIME j > :9000"#,
        #"apisix k 9 5 2 > 2 :5000; 1; " > :4 :4000"#,
        #"INCR k > :1; apisix-3.3 k 3 5 2 > :1 5; 1.4; " > :-1 :4; GET k > -1; 4; apisix-3.3 k 3 5 1 > :2 5"#,
        #"DECR k > :-1; express-6 k 5000 > :1 :5000; 1; " > :2 :4000; 5; " > :1 :5000"#,
        #"rate-limiter-flexible-valkey k 3 5 > :3 :5000; 1; " > :6 :4000; PERSIST k > :1; "#
            + #"rate-limiter-flexible-valkey k 3 5 > :9 :-1"#,
        #"fastify-9 k 5000 1 1 false > :1 :5000 nil; 1; " > :2 :4000 nil; " > :3 :4000 :1; "#
            + #"fastify-9 k 5000 1 -1 true > :4 :5000 nil"#,
        #"INCR k > :1; fastify-10.0 k 5000 2 false > :2 :5000; 1; " > :3 :4000; fastify-10.0 k 5000 2 true > :4 :5000"#,
        #"INCR k > :1; fastify-10.2 k 5000 1 false false > :2 :5000; fastify-10.2 k 5000 1 false true > :3 :10000"#,
        #"nestjs h b x 5000 2 9000 > :1 :5000 :0 :0; " > :2 :5000 :0 :0; 1; " > :3 :4000 :1 :9000; 1; "#
            + #"" > :4 :3000 :1 :8000; 4; " > :1 :5000 :1 :4000; 4.5; " > :2 :500 :0 :0; EXISTS b > :0"#,
        #"ulule-look k > :0 :0; ulule k 2 5000 > :2 :5000; 1; " > :4 :4000; ulule-look k > :4 :4000"#,
        #"envoy-refund k 2 60 > :0; EXISTS k > :0; INCRBY k 3 > :3; envoy-refund k 2 60 > :1; TTL k > :60; "#
            + #"envoy-refund k 2 60 > :0; INCR k > :1"#,
        #"throttled-fixed k 60 3 2 > :0 :2; 1; " > :1 :4; TTL k > :59"#,
        #"limits-3.10-moving-look k 0 3 > ; limits-moving k 1.5 3 10 2 > :1; limits-moving k 5.5 3 10 1 > :1; "#
            + #"limits-3.10-moving-look k 1 3 > :1 :3; limits-3.0-moving-look k 1 3 > :5 :3"#,
        #"SET p 4 > +OK; throttled-1.1-sliding c p 10 4 1 2500 > nil :4 0; " > :1 :5 2.5; " > :1 :6 2.5; TTL c > :30; "#
            + #"throttled-1.1-sliding c p 10 4 0 2500 > :1 :6 0; throttled-2.2.1-sliding c p 10 4 0 2500 > nil :6 0"#,
        #"kong-sync k 1 1800000000060 > nil; EXPIRETIME k > :1800000060"#,
        #"limits-moving k 1.5 3 10 2 > :1; limits-moving k 5 3 10 1 > :1; limits-moving k 11.5 3 10 1 > nil; "#
            + #"limits-moving-look k 1 3 > 1.5 :3; limits-moving k 12 3 10 1 > :1; " > :1; " > nil; "#
            + #"limits-moving-look k 6 3 > 12 :2; 11; limits-moving-look k 0 3 > nil; "#
            + #"limits-moving k 12 3 10 1 > :1; limits-moving-look k 0 3 > 12 :1"#,
        #"limits-sliding p c 4 10 2 > :1; " > :1; " > nil; 15; " > :1; " > nil; limits-sliding-look p c 10 > 4 :5000 2 :15000"#,
        #"SET p 4 > +OK; throttled-sliding c p 10 4 1 2500 > nil :4 0; " > :1 :5 2.5; TTL c > :30"#,
        #"laravel-duration-look k 5.5 5 10 1 > :0 :15; laravel-duration k 5.5 5 10 1 > :1 :15 :0; " > nil 15 :-1; "#
            + #"laravel-duration-look k 15 15 10 1 > 15 :-1; laravel-duration k 15.1 15 10 1 > :1 :25 :0; TTL k > :20"#,
        #"throttled-bucket k 0.5 3 2 > nil :1; " > :1 :1; 3; " > nil :0; 1; " > :1 :0; TTL k > :11"#,
        #"throttled-leaking k 0.5 3 2 > nil :1; " > :1 :1; 2; " > nil :0; HGETALL k > tokens 3 last_refreshed 1002"#,
        #"throttled-gcra k 2 3 2 > :0 :1 4 0; 1; " > :1 :1 3 1; throttled-gcra-look k 2 3 > :0 :1 3 0"#,
        #"redis-rate k 3 10 1 1 > :1 :2 -1 0.1; " > :1 :1 -1 0.2; " > :1 :0 -1 0.3; " > :0 :0 0.1 0.3"#,
        #"redis-rate-at-most k 3 1 2 2 > :2 :1 -1 4; " > :1 :0 -1 6; " > :0 :0 2 6"#,
        #"spring k t 1 4 "" 3 > :1 :1; " > :0 :1; 2; " > :1 :0"#,
        #"traefik k 0.5 1 9 100 3 > true 0 0; " > true 2 -1; " > true 4 -1; traefik k 0.5 1 9 103 3 > true 1 -0.5"#,
    ]

    private static func command(_ call: some StringProtocol) -> String {
        guard let script = KnownScript.all.first(where: { call.hasPrefix($0.name + " ") }) else { return String(call) }
        let digest: String = ScriptVersions.all[script.name]![0].digest
        return "EVALSHA \(digest) \(script.keyCount)\(call.dropFirst(script.name.count))"
    }

    @Test(arguments: stories)
    func aScriptAnswersAsItsLibraryExpects(story: String) throws {
        var conversation = Conversation(try TestNode())
        var last: String = ""
        for step in story.split(separator: "; ").map({ $0.split(separator: " > ", omittingEmptySubsequences: false) }) {
            guard step.count == 2 else {
                conversation.node.clock.advance(seconds: try #require(Double(step[0])))
                continue
            }
            if step[0] != "\"" { last = Self.command(step[0]) }
            let lines: [Substring] = conversation.send(last).replacing("$-1", with: "nil").split(separator: "|")
            #expect(lines.filter { !"*$".contains($0.first!) }.joined(separator: " ") == step[1], "\(last)")
        }
    }

    @Test func eachScriptHasAStoryAndIsInTheGuide() throws {
        let guide: String = try Repository.text(of: "docs/guides/libraries.md")
        for name in KnownScript.all.map(\.name) {
            #expect(Self.stories.contains { $0.contains(name + " ") } && guide.contains("`\(name)`"), "\(name)")
        }
    }

    @Test func eachVersionIsOneScriptsAndNeedsNoLoading() throws {
        #expect(ScriptVersions.all.keys.sorted() == KnownScript.all.map(\.name).sorted())
        for (place, script) in KnownScript.all.enumerated() {
            for hash in try #require(ScriptVersions.all[script.name]).flatMap({ [$0.digest, $0.fingerprint] }) {
                #expect(
                    Array(hash.utf8).withUnsafeBytes { KnownScripts.standard.place(of: $0, isText: false) } == place)
            }
        }
    }

    /// 1 January 2027 begins at 1,798,761,600.
    @Test(
        arguments: [
            (1_798_761_660, 60), (1_798_761_600_001, 1), (1_798_761_600_060, 60), (1_798_761_603_600, 3_600),
            (1_798_761_686_400, 86_400), (1_798_764_192_000, 31 * 86_400), (1_798_793_136_000, 366 * 86_400),
            (1_798_761_660_000, 60),
        ] as [(Int64, Int64)])
    func kongsKeysEndWithTheirWindow(given: Int64, seconds: Int64) {
        #expect(KongEnd.milliseconds(given) == 1_000 * (1_798_761_600 + seconds))
    }

    @Test func aTransactionCountsEachOperationOfAScript() throws {
        var conversation = Conversation(try TestNode())
        let most: Int = Transaction.maximumKeys / 3
        func transaction(_ count: Int) -> String {
            "MULTI\n" + String(repeating: Self.command("apisix-3.3 k 9000 5 1") + "\n", count: count) + "EXEC\nGET k"
        }
        #expect(conversation.send(transaction(most + 1)).hasSuffix("keys at most; split it|$-1"))
        #expect(conversation.send(transaction(most)).hasSuffix("|$4|\(9_000 - most)"))
    }

    @Test(arguments: ["GET k", "INCR k", "INCREX k UBOUND 5 EX 9", "limits-moving k 1 1 1 1", "express-look k"])
    func aBucketIsNoCounter(call: String) throws {
        var conversation = Conversation(try TestNode())
        _ = conversation.send(Self.command("throttled-bucket k 1 3 1"))
        let replies: String = conversation.send(Self.command(call) + "\nDEL k\nINCR k")
        #expect(replies.hasPrefix("-WRONGTYPE") && replies.hasSuffix("|:1|:1"))
    }

    /// An entry that the log cannot read back would get no answer.
    @Test func extremeArgumentsAreAnswered() throws {
        var conversation = Conversation(try TestNode())
        var random = SplitMix64(seed: 1)
        let extremes: [String] = [
            "0", "-1", "9007199254740992", "\(Int64.min)", "1e308", "1e-320", "inf", "nan", "true",
        ]
        for _ in FuzzRun("calls of known scripts", usually: 1_500) {
            let script: KnownScript = random.pick(KnownScript.all)
            let keys: [String] = (0..<script.keyCount).map { _ in random.pick(["a", script.name]) }
            let arguments: [String] = (0..<5).map { _ in random.chance(oneIn: 3) ? random.pick(extremes) : "3" }
            let before: String = random.pick(["PING", "PING", "EXPIRE a 0", "SET a \(Int64.max)", "SET a \(Int64.min)"])
            let call: String = ([script.name] + keys + arguments).joined(separator: " ")
            let replies: String = conversation.send("\(before)\n\(Self.command(call))\nPING")
            try #require(replies.hasSuffix("|+PONG") && !replies.contains("CLUSTERDOWN"), "\(call)")
        }
    }

    @Test func anOperatorMapsAnotherDigest() throws {
        // The SHA-1 of "abc".
        let digest: String = "a9993e364706816aba3e25717850c26c9cd0d89d"
        var options = RESPServer.Options()
        options.scripts = try KnownScripts(adding: "\(digest.uppercased())=kong,\(digest)=kong")
        var conversation = Conversation(try TestNode(), options)
        #expect(
            conversation.send("EVAL abc 1 k 9\nEVALSHA \(digest) 1 k 9\nSCRIPT EXISTS \(digest)\nSCRIPT LOAD abc")
                == ":0|:1|*1|:1|$40|\(digest)")
        #expect(conversation.send("EVAL abc 1 k").hasSuffix("as ARGV[1]"))
        #expect(conversation.send("EVAL abc 0 9") == "-ERR the script's number of keys is 1")
        for wrong in [digest, "abc=kong", "\(digest)=king", "\(digest)=kong,\(digest.uppercased())=spring"] {
            #expect(throws: InvalidValue.self) { try KnownScripts(adding: wrong) }
        }
    }

    @Test func askingForModulesIsNotReported() throws {
        let (node, state) = (try TestNode(), ServerState(.alone))
        var conversation = Conversation(node, state: state)
        #expect(conversation.send("MODULE LIST\nMODULE LOAD x").hasPrefix("*0|-ERR unknown subcommand 'LOAD'"))
        let news: [String] = state.unsupported.withLock { $0.takeNew(now: node.clock.now).map(\.text) }
        #expect(news.isEmpty)
    }

    @Test func aKeyThatIsTooLongIsReported() throws {
        let (node, state) = (try TestNode(), ServerState(.alone))
        var conversation = Conversation(node, state: state)
        #expect(conversation.send("INCR " + String(repeating: "k", count: 4_097)).contains("4097 bytes long"))
        let news: [String] = state.unsupported.withLock { $0.takeNew(now: node.clock.now).map(\.text) }
        #expect(news == ["a key for 'incr' that is too long from 127.0.0.1:1"])
    }

    @Test func whatIsUnknownIsReportedOnceInABoundedList() throws {
        let (node, state) = (try TestNode(), ServerState(.alone))
        var conversation = Conversation(node, state: state)
        func news() -> [String] { state.unsupported.withLock { $0.takeNew(now: node.clock.now).map(\.text) } }
        let text: String = "return redis.call('incr', KEYS[1])"
        let digest: String = Array(text.utf8).withUnsafeBytes(ScriptCache.digest)
        _ = conversation.send("CLIENT SETNAME <b>\nEVALSHA \(digest) 0\nEVALSHA f00 0\nCONFIG GET save\nZADD\nzadd")
        #expect(news() == ["the unknown command 'zadd' from 127.0.0.1:1 (?b?)"])
        _ = conversation.send("EVAL \"\(text)\" 1 k\nZADD")
        node.clock.advance(seconds: 1)
        #expect(news() == ["the unknown script f00 from 127.0.0.1:1 (?b?)"])
        _ = conversation.send((1...UnsupportedRequests.maximumPerKind).map { "X\($0)\n" }.joined() + "SET k v")
        #expect(news().count == UnsupportedRequests.maximumPerKind)
        let list: UnsupportedRequests = state.unsupported.withLock { $0 }
        let (shown, more) = list.shown(at: node.clock.now)
        #expect(shown.map(\.name) == ["f00", "set", "x15", "x14", "x13", "x12", "x11", "x10"])
        #expect(list.unlisted == 1 && more == 10)
        func fullKinds() -> [UnsupportedRequests.Kind] { state.unsupported.withLock { $0.takeFullKinds() } }
        #expect(fullKinds() == [.command])
        _ = conversation.send("X17")
        #expect(fullKinds().isEmpty)
        node.clock.advance(UnsupportedRequests.memory)
        _ = conversation.send("LPUSH")
        #expect(list.shown(at: node.clock.now).entries.isEmpty && news().count == 1)
    }
}
