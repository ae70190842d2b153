import MillraceAccessTokens
import Testing

@Suite struct TokenListTests {
    static let hash = "sha256:" + String(repeating: "0a", count: 32)

    @Test("A new token is found by its secret, from the line that is written to the file")
    func newToken() throws {
        let (token, secret) = AccessToken.random(
            name: "deploy", scopes: [.read, .rules(prefix: "api-"), .keys(prefix: "")])
        let line = TokenList.line(of: token)
        #expect(!line.contains(secret))
        let access = PortAccess(tokens: ValidTokens(try TokenList("# ours\n\n\(line)\r\n")))
        #expect(!access.isOpen)
        #expect(access.token(secret.utf8) == token)
        #expect(access.token(secret.utf8, name: "deploy") == token)
        #expect(access.token(secret.utf8, name: "other") == nil)
        #expect(access.token(secret.dropLast().utf8) == nil)
        #expect(access.token("".utf8) == nil)
        #expect(AccessToken.random(name: "deploy", scopes: [.read]).secret != secret)
    }

    /// The hash can be checked with other tools: `printf %s secret | sha256sum`.
    @Test("The hash is SHA-256 of the secret")
    func knownHash() {
        let line = TokenList.line(of: AccessToken(name: "a", secret: "abc", scopes: [.admin]))
        #expect(line == "a sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad admin")
    }

    @Test("Scopes allow what they say")
    func scopes() throws {
        func allows(_ scopes: String, _ wanted: Scope) throws -> Bool {
            try #require(TokenList("a \(Self.hash) \(scopes)").tokens.first).allows(wanted)
        }
        #expect(try allows("decide", .decide))
        #expect(try !allows("decide", .read))
        #expect(try !allows("read", .decide))
        #expect(try !allows("read decide", .rules(prefix: "api")))
        #expect(try allows("read rules:api", .rules(prefix: "api")))
        #expect(try allows("rules:api", .rules(prefix: "api-internal")))
        #expect(try !allows("rules:api", .rules(prefix: "ap")))
        #expect(try !allows("rules:api", .rules(prefix: "")))
        #expect(try !allows("rules:", .admin))
        #expect(try allows("rules:", .rules(prefix: "anything")))
        #expect(try allows("keys:api", .keys(prefix: "api-internal")))
        #expect(try !allows("keys:api", .keys(prefix: "login")))
        #expect(try !allows("rules: read decide", .keys(prefix: "api")))
        #expect(try !allows("keys:", .rules(prefix: "api")))
        #expect(try allows("admin", .keys(prefix: "")))
        #expect(try allows("journal", .journal) && Scope.journal.description == "journal")
        #expect(try !allows("decide read rules: keys:", .journal))
        for scope in [Scope.decide, .read, .keys(prefix: "api")] { #expect(try !allows("journal", scope)) }
        for scope in [Scope.decide, .read, .journal, .rules(prefix: ""), .admin] { #expect(try allows("admin", scope)) }
    }

    @Test("A prefix limits deciding, reading and resetting")
    func prefixes() throws {
        let token = try #require(TokenList("a \(Self.hash) decide:a- decide:b- read:c- keys:d- reset:e-").tokens.first)
        let names: [String] = ["a-1", "b-", "c-1", "d-1", "e-1", "a", ""]
        #expect(names.filter(token.decides.includes(_:)) == ["a-1", "b-"])
        #expect(names.filter { token.allows(.read(prefix: $0)) } == ["c-1"])
        #expect(names.filter { token.allows(.reset(prefix: $0)) } == ["d-1", "e-1"])
        #expect(names.filter { token.allows(.keys(prefix: $0)) } == ["d-1"])
        #expect(names.filter(token.knownRules.includes(_:)) == ["a-1", "b-", "c-1", "d-1", "e-1"])
        #expect(!token.decides.isAll && token.reach(of: .rules(prefix: "")).isEmpty)
        #expect(TokenList.line(of: token).hasSuffix(" decide:a- decide:b- read:c- keys:d- reset:e-"))
        #expect(Scope("decide:") == nil && Scope("read:") == nil && Scope("decide:A") == nil)
    }

    @Test(
        "An error names the line, and does not repeat what it says",
        arguments: [
            ("ok \(hash) read\nSECRET \(hash) read", "line 2: the name may have"),
            ("a", "line 1: after the name, write 'sha256:'"), ("\n\na SECRET read", "line 3: after the name"),
            ("a sha256:00 read", "line 1: after the name"), ("a \(hash)0 read", "line 1: after the name"),
            ("a \(hash.dropLast(2))SE read", "line 1: after the name"),
            ("a \(hash)", "line 1: a token has 1 to 64 scopes"),
            (
                "a \(hash) read SECRET",
                "line 1: scope 2 of the token is not decide, decide:PREFIX, read, read:PREFIX, "
            ),
            ("a \(hash) rules:SECRET", "line 1: scope 1"),
        ])
    func mistakes(text: String, message: String) throws {
        let error = try #require(throws: InvalidTokenFile.self) { try TokenList(text) }
        #expect("\(error)".hasPrefix(message))
        #expect(!"\(error)".contains("SE"))
    }

    @Test("Each of a thousand teams is found by its own secret")
    func manyTeams() throws {
        let teams = (0..<1_000).map {
            AccessToken(name: "t\($0)", secret: "s\($0)", scopes: [.decide(prefix: "t\($0)-")])
        }
        let access = PortAccess(tokens: ValidTokens(try TokenList(teams.map(TokenList.line).joined(separator: "\n"))))
        #expect(teams.indices.allSatisfy { access.token("s\($0)".utf8) == teams[$0] && access.isValid(teams[$0]) })
        #expect(access.token("s1000".utf8) == nil && access.token("s1".utf8, name: "t2") == nil)
    }

    @Test("Files, tokens and scopes at their limits and past them")
    func limits() throws {
        let line = "a \(Self.hash) read\n"
        let most = String(repeating: line, count: TokenList.maximumTokens)
        #expect(try TokenList(most).tokens.count == TokenList.maximumTokens)
        #expect(throws: InvalidTokenFile.self) { try TokenList(most + line) }
        let padding = String(repeating: "#", count: TokenList.maximumBytes - line.utf8.count)
        #expect(try TokenList(line + padding).tokens.count == 1)
        #expect(throws: InvalidTokenFile.self) { try TokenList(line + padding + "#") }
        let scopes = String(repeating: " read", count: 64)
        #expect(try TokenList("a \(Self.hash)" + scopes).tokens.first?.scopes.count == 64)
        #expect(throws: InvalidTokenFile.self) { try TokenList("a \(Self.hash) read" + scopes) }
    }

    @Test func aByteOrderMarkIsSkipped() throws {
        let line: String = TokenList.line(of: AccessToken(name: "a", secret: "x", scopes: [.read])) + "\r\n"
        #expect(try TokenList("\u{FEFF}# tokens\r\n\u{FEFF}" + line) == TokenList(line))
    }

    @Test func aFileInUTF16IsRefusedWithItsCause() {
        let text = String(decoding: [0xFF, 0xFE, 0x61, 0, 0x20, 0], as: UTF8.self)
        let error = #expect(throws: InvalidTokenFile.self) { try TokenList(text) }
        #expect(error?.reason.contains("UTF-16") == true)
    }
}
