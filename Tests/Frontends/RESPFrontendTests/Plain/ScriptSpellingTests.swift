import FrontendTestSupport
import MillraceLimiterCore
import Synchronization
import Testing

@testable import MillraceRESPFrontend

@Suite struct ScriptSpellingTests {
    /// It stands for a library's script.
    private static let plain: String = #"local a = f ( "x -- y" , 10 ) return a <= - 1"#

    private static func digest(_ text: String) -> String { Array(text.utf8).withUnsafeBytes(ScriptCache.digest) }

    private static func conversation() throws -> Conversation {
        var options = RESPServer.Options()
        options.scripts = try KnownScripts(adding: "\(digest(plain))=kong")
        return Conversation(try TestNode(), options)
    }

    @Test(arguments: [
        "local a=f('x -- y',10)return a<=-1", "\r\n\tlocal a = f([[x -- y]], 10) -- it's \"so\r\nreturn a <= -1 \n",
        "--[==[ ]] return 1\n]==] local a = f([=[\nx -- y]=], --[[ ten ]] 10) --[ no bracket\nreturn a <= -1 --",
    ])
    func anotherSpellingIsLoadedAsClientsExpect(text: String) throws {
        let (digest, input): (String, [String]) = (Self.digest(text), ["1", "k", "9"])
        var conversation = try Self.conversation()
        #expect(conversation.send(words: ["EVALSHA", digest] + input).hasPrefix("-NOSCRIPT "))
        #expect(conversation.send(words: ["EVAL", text] + input) == ":0")
        #expect(conversation.send("MULTI\nEVALSHA \(digest) 1 k 9\nEXEC") == "+OK|+QUEUED|*1|:1")
        #expect(conversation.send("SCRIPT FLUSH\nSCRIPT EXISTS \(digest)") == "+OK|*1|:0")
        #expect(conversation.send(words: ["EVALSHA", digest] + input).hasPrefix("-NOSCRIPT "))
        #expect(conversation.send(words: ["SCRIPT", "LOAD", text]) == "$40|\(digest)")
        #expect(conversation.send(words: ["EVALSHA", digest] + input) == ":2")
        conversation.node.clock.advance(seconds: 2)
        let now = conversation.node.clock.now
        let news: Int = conversation.session.state.unsupported.withLock { $0.takeNew(now: now).count }
        #expect(news == 0)
    }

    @Test(arguments: [
        "local a = f('x --  y', 10) return a <= -1", "local a = f('x ', 10) return a <= -1",
        "locala = f('x -- y', 10) return a <= -1", "local a = f('x -- y', 1 0) return a <= -1",
        "local a = f('x -- y', 10) -- return a <= -1", "local a = f('x -- y', 10) return a < = -1",
        "local a = f('x -- y', 10) return a <= --1", "--[=[ ]]\nlocal a = f('x -- y', 10) return a <= -1",
        "local a = f('x -- y', '10') return a <= -1", "local A = f('x -- y', 10) return A <= -1",
    ])
    func anotherMeaningIsUnknown(text: String) throws {
        var conversation = try Self.conversation()
        #expect(conversation.send(words: ["EVAL", text, "1", "k", "9"]).hasPrefix("-ERR Millrace runs no Lua"))
    }

    @Test func theErrorNamesTheFingerprint() throws {
        var conversation = Conversation(try TestNode())
        let error: String = conversation.send(words: ["SCRIPT", "LOAD", #"return f('a" , "b\\',1e3)..x"#])
        #expect(error.contains("(fingerprint \(Self.digest(#"return f ( "a\" , \"b\\" , 1e3 ) .. x"#)))"))
    }

    @Test func spellingsShareTheBoundedCache() throws {
        var conversation = try Self.conversation()
        let texts: [String] = (0...ScriptCache.capacity).map { "\(Self.plain) -- \($0)" }
        for text in texts { _ = conversation.send(words: ["SCRIPT", "LOAD", text]) }
        let digests: [String] = [texts[0], texts[1], Self.plain].map(Self.digest)
        #expect(conversation.send(words: ["SCRIPT", "EXISTS"] + digests) == "*3|:0|:1|:1")
    }
}
