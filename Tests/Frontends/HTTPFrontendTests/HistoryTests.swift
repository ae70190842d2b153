import Foundation
import MillraceAccessTokens
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

@Suite(.inRealTime) struct HistoryTests {
    @Test("The history has the author of each change, newest first")
    func history() async throws {
        try await Bench.run { bench in
            let rule = #"{"rate":{"tokens":5,"per":"1m"}}"#
            _ = try await bench.call("PUT", "/v1/rules/login", rule, headers: ["Millrace-User: ann"])
            let answer = try await bench.call("GET", "/v1/history?top=1")
            #expect(
                answer.body.hasPrefix(
                    #"{"changes":[{"version":12,"atMs":1700000000000,"by":"user:ann","rule":"login","before":null,"#
                        + #""after":{"name":"login","rate":{"tokens":5,"per":"1m"}"#))
            #expect(answer.body.components(separatedBy: #""version""#).count == 2)
            let ofOne = try await bench.call("GET", "/v1/history?rule=slow").body
            #expect(ofOne.contains(#""rule":"slow""#) && !ofOne.contains("login"))
            for query in ["top=0", "top=1001", "x=1"] {
                #expect(try await bench.call("GET", "/v1/history?\(query)").status == 400)
            }
        }
    }

    @Test("A token takes back the rules of its prefix only, and its name is noted")
    func rollBack() async throws {
        let token = AccessToken(name: "team-a", secret: "x", scopes: [.rules(prefix: "a-")])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        try await Bench.run(.init(port: 0, access: access)) { bench in
            func rollBack(_ query: String) async throws -> Answer {
                // The token's name counts, and not what the caller says.
                try await bench.call(
                    "PUT", "/v1/rollback?\(query)", headers: ["Authorization: Bearer x", "Millrace-User: eve"])
            }
            #expect(try await rollBack("version=3").status == 403)
            #expect(try await rollBack("version=3&prefix=b").status == 403)
            for query in ["prefix=a-", "version=-1&prefix=a-", "version=3&prefix=A", "version=3&rule=a-b"] {
                #expect(try await rollBack(query).status == 400, "\(query)")
            }
            #expect(bench.control.state.withLock { $0.rollbacks.isEmpty })
            let answer = try await rollBack("version=3&prefix=a-b")
            #expect(answer.body == #"{"rolledBackTo":3,"version":12}"#)
            #expect(bench.control.state.withLock { $0.rollbacks } == ["3 'a-b' by 'team-a'"])
        }
    }
}
