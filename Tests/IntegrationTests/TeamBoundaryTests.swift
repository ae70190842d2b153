import Foundation
import MillraceGRPCMessages
import SwiftProtobuf
import TestSupport
import Testing

extension SystemTests {
    /// A token with prefixes can neither spend nor see what belongs to another team.
    @Suite(.timeLimit(.minutes(5)))
    struct TeamBoundaryTests {
        /// What the team `search` may do with an operation. In each text, `TEAM` stands for the name of a team.
        enum Entry {
            /// It works for its own rules, and is forbidden for those of `zebra`.
            case own(String, String? = nil)
            /// Its answer has the team's own rules.
            case filtered(String)
            /// It works, and has nothing of any rule.
            case neutral(String, String? = nil)
            case forbidden(String, String? = nil)
            /// It needs the random id of a reservation or a slot, which only its maker gets. `ID` stands for that.
            case byID(String, String? = nil)
            /// A function of its own tests it.
            case special((TwoTeams) throws -> Void)
        }

        @Test("Every operation of OpenAPI, Redis and gRPC keeps to the token's prefixes")
        func everyOperation() throws {
            try TwoTeams.run { teams in
                func zebra() throws -> [String] {
                    let key: [String: Any] = try teams.node.get("/v1/rules/zebra-api/keys/zebra-user").json
                    let rules: [String] = try ["zebra-api", "zebra-slots", "envoy.zebra.user"].map {
                        try teams.node.get("/v1/rules/\($0)").body
                    }
                    return rules + ["\(try #require(key["remaining"] as? Int))"]
                }
                try Self.events(teams)
                let before: [String] = try zebra()
                try redis(teams)
                try grpc(teams)
                try http(teams)
                #expect(try zebra() == before)
            }
        }

        // MARK: HTTP

        private static let call: String = #"{"rule":"TEAM-api","key":"TEAM-user"}"#
        private static let key: String = "/v1/rules/TEAM-api/keys/TEAM-user"
        private static let query: String = "?rule=TEAM-api&key=TEAM-user"

        /// In the order in which they run. A path has no query, and the names of OpenAPI in place of its variables.
        private static var operations: KeyValuePairs<String, Entry> {
            [
                "POST /v1/acquire": .own("/v1/acquire", call),
                "GET /v1/check/{rule}": .own("/v1/check/TEAM-api"),
                "GET /v1/auth-request/{rule}": .own("/v1/auth-request/envoy.search.user,TEAM-api"),
                "GET /v1/check-once/{rule}": .own("/v1/check-once/envoy.TEAM.user,search-api"),
                "GET /v1/auth-request-once/{rule}": .own("/v1/auth-request-once/TEAM-api"),
                "POST /v1/reserve": .own("/v1/reserve", #"{"permits":[{"rule":"search-api","key":"k"},\#(call)]}"#),
                "POST /v1/reserve/{id}/commit": .byID("/v1/reserve/ID/commit", #"{"actual":1}"#),
                "POST /v1/reserve/{id}/cancel": .byID("/v1/reserve/ID/cancel"),
                "POST /v1/reserve/{id}/progress": .byID("/v1/reserve/ID/progress", #"{"used":1}"#),
                "POST /v1/reserve/{id}/renew": .byID("/v1/reserve/ID/renew"),
                "POST /v1/charge": .own("/v1/charge", call),
                "POST /v1/batch": .special(batch),
                "POST /v1/undo": .own("/v1/undo", call),
                "POST /v1/slots": .own("/v1/slots", #"{"rule":"TEAM-slots","key":"k"}"#),
                "PUT /v1/slots/{id}": .byID("/v1/slots/ID"),
                "DELETE /v1/slots/{id}": .byID("/v1/slots/ID"),
                "POST /json": .own(
                    "/json", #"{"domain":"TEAM","descriptors":[{"entries":[{"key":"user","value":"a"}]}]}"#),
                "POST /v1/GetRateLimits": .forbidden("/v1/GetRateLimits", #"{"requests":[]}"#),
                "GET /v1/keys": .filtered("/v1/keys"),
                "GET /v1/events": .special { (teams) throws in
                    #expect(try teams.send("GET /v1/events?rule=zebra-api&key=k").status == 403)
                },
                "GET /metrics": .filtered("/metrics"),
                "GET /v1/notices": .filtered("/v1/notices"),
                "GET /v1/key/find": .special(find),
                "GET /v1/keys/history": .filtered("/v1/keys/history"),
                "GET /v1/rules": .filtered("/v1/rules?homes=true"),
                "GET /v1/domains": .filtered("/v1/domains"),
                "GET /v1/history": .filtered("/v1/history"),
                "PUT /v1/rules": .own("/v1/rules?prune=TEAM-", TwoTeams.rules(of: "search")),
                "POST /v1/rules": .own("/v1/rules", TwoTeams.domain(of: "TEAM")),
                "POST /v1/dry-run": .own("/v1/dry-run", TwoTeams.rules(of: "TEAM")),
                "GET /v1/rules/{name}": .own("/v1/rules/TEAM-api"),
                "PUT /v1/rules/{name}": .own("/v1/rules/TEAM-new", #"{"rate":"1/s"}"#),
                "GET /v1/rules/{rule}/keys": .own("/v1/rules/TEAM-api/keys"),
                "PUT /v1/rules/{rule}/keys": .own("/v1/rules/TEAM-api/keys", #"{"keys":{"a":{"blockFor":"1h"}}}"#),
                "GET /v1/rules/{rule}/usage": .own("/v1/rules/TEAM-api/usage"),
                "GET /v1/rules/{rule}/plans": .own("/v1/rules/TEAM-api/plans"),
                "GET /v1/rules/{rule}/keys/{key}": .own(key),
                "PUT /v1/rules/{rule}/keys/{key}": .own(key, #"{"blockFor":null}"#),
                "POST /v1/rules/{rule}/keys/{key}/reset": .own(key + "/reset"),
                "POST /v1/rules/{rule}/keys/{key}/grant": .own(key + "/grant", #"{"tokens":1}"#),
                "GET /v1/rules/{rule}/keys/{key}/usage": .own(key + "/usage"),
                "GET /v1/key": .own("/v1/key" + query),
                "PUT /v1/key": .own("/v1/key" + query, #"{"blockFor":null}"#),
                "POST /v1/key/reset": .own("/v1/key/reset" + query),
                "POST /v1/key/grant": .own("/v1/key/grant" + query, #"{"tokens":1}"#),
                "GET /v1/key/usage": .own("/v1/key/usage" + query),
                "POST /v1/changes": .own("/v1/changes", #"{"changes":[{"rule":"TEAM-api","key":"a","erase":true}]}"#),
                "POST /v1/refund": .own("/v1/refund", #"{"rule":"TEAM-api","key":"TEAM-user","cost":1}"#),
                "DELETE /v1/key": .own("/v1/key" + query),
                "DELETE /v1/rules/{rule}/keys/{key}": .own(key),
                "DELETE /v1/rules/{name}": .own("/v1/rules/TEAM-slots?force=true"),
                "DELETE /v1/domains/{name}": .own("/v1/domains/TEAM?force=true"),
                "PUT /v1/rollback": .special(rollBack),
                "GET /v1/journal": .forbidden("/v1/journal"),
                "POST /v1/journal/acknowledge": .forbidden("/v1/journal/acknowledge", "{}"),
                "GET /v1/journal/readers": .forbidden("/v1/journal/readers"),
                "PUT /v1/journal/readers/{name}": .forbidden("/v1/journal/readers/a"),
                "DELETE /v1/journal/readers/{name}": .forbidden("/v1/journal/readers/a"),
                "PUT /v1/journal/settings": .forbidden("/v1/journal/settings", "{}"),
                "POST /v1/journal/replay": .forbidden("/v1/journal/replay", "{}"),
                "POST /v1/restore/close": .forbidden("/v1/restore/close?rule=search-api"),
                "PUT /v1/members/{id}": .forbidden("/v1/members/2"),
                "DELETE /v1/members/{id}": .forbidden("/v1/members/2"),
                "PUT /v1/leader": .forbidden("/v1/leader"),
                "POST /v1/clock/sync": .forbidden("/v1/clock/sync"),
                "POST /v1/clock/skip": .forbidden("/v1/clock/skip"),
                "GET /v1/backup": .forbidden("/v1/backup"),
                "POST /v1/log/purge": .forbidden("/v1/log/purge"),
                "GET /v1/record": .forbidden("/v1/record"),
                "GET /v1/cluster": .neutral("/v1/cluster"),
                "GET /v1/members": .neutral("/v1/members"),
                "GET /v1/clock": .neutral("/v1/clock"),
                "GET /healthz": .neutral("/healthz"),
                "GET /readyz": .neutral("/readyz"),
                "GET /": .neutral("/"),
                "GET /openapi.json": .neutral("/openapi.json"),
                "GET /healthcheck": .neutral("/healthcheck"),
                "GET /v1/HealthCheck": .neutral("/v1/HealthCheck"),
                "GET /v1/LiveCheck": .neutral("/v1/LiveCheck"),
            ]
        }

        private func http(_ teams: TwoTeams) throws {
            let paths = try #require(try teams.send("GET /openapi.json").json["paths"] as? [String: [String: Any]])
            let described: [String] = paths.flatMap { path, methods in
                methods.keys.filter { $0 != "parameters" }.map { "\($0.uppercased()) \(path)" }
            }
            #expect(Set(described).symmetricDifference(Self.operations.map(\.key)) == [])
            for (operation, entry) in Self.operations { try check(operation, entry, teams) }
        }

        private func check(_ operation: String, _ entry: Entry, _ teams: TwoTeams) throws {
            func send(_ path: String, _ body: String?, team: String = "search") throws -> HTTPAnswer {
                let line: String = operation.prefix { $0 != " " } + " " + path.replacing("TEAM", with: team)
                return try teams.send(line, body?.replacing("TEAM", with: team))
            }
            func expectSuccess(_ answer: HTTPAnswer) {
                #expect(answer.status == 200 && !answer.body.contains("zebra"), "\(operation): \(answer)")
            }
            func expectRefusal(_ answer: HTTPAnswer) {
                #expect(answer.status == 403 && answer.body.contains("missing-scope"), "\(operation): \(answer)")
            }
            switch entry {
            case .own(let path, let body):
                expectRefusal(try send(path, body, team: "zebra"))
                expectSuccess(try send(path, body))
            case .filtered(let path):
                let answer: HTTPAnswer = try send(path, nil)
                expectSuccess(answer)
                #expect(answer.body.contains("search"), "\(operation): \(answer)")
                #expect(try teams.node.get(path).body.contains("zebra"), "\(operation) has nothing to hide")
            case .neutral(let path, let body): expectSuccess(try send(path, body))
            case .forbidden(let path, let body): expectRefusal(try send(path, body))
            case .byID(let path, let body):
                let isSlot: Bool = path.contains("slots")
                let made: HTTPAnswer = try teams.send(
                    isSlot ? "POST /v1/slots" : "POST /v1/reserve",
                    #"{"rule":"search-\#(isSlot ? "slots" : "api")","key":"k"}"#)
                expectSuccess(try send(path.replacing("ID", with: try #require(made.json["id"] as? String)), body))
            case .special(let test): try test(teams)
            }
        }

        private static func batch(_ teams: TwoTeams) throws {
            let calls: [String] = ["acquire", "reserve", "charge", "undo"].flatMap { verb in
                ["search", "zebra"].map {
                    #"{"do":"\#(verb)","automaticId":"\#(UUID())","rule":"\#($0)-api","key":"\#($0)-user"}"#
                }
            }
            let answer: HTTPAnswer = try teams.send("POST /v1/batch", #"{"calls":[\#(calls.joined(separator: ","))]}"#)
            let statuses: [Int?] = (answer.json["answers"] as? [[String: Any]] ?? []).map { $0["status"] as? Int }
            #expect(statuses == [200, 403, 200, 403, 200, 403, 200, 403], "\(answer)")
        }

        private static func find(_ teams: TwoTeams) throws {
            func isFound(keyOf team: String, as token: String) throws -> Bool {
                let headers: [String: String] = ["Authorization": "Bearer \(token)", "Millrace-Key": "\(team)-user"]
                return try HTTPCall.send("GET /v1/key/find", port: teams.node.httpPort, headers: headers).body
                    .contains("\(team)-api")
            }
            #expect(try isFound(keyOf: "search", as: teams.search))
            #expect(try isFound(keyOf: "zebra", as: teams.admin))
            #expect(try !isFound(keyOf: "zebra", as: teams.search))
        }

        private static func rollBack(_ teams: TwoTeams) throws {
            let version = try #require(try teams.send("GET /v1/rules/search-api").json["version"] as? Int)
            for (prefix, status) in [("", 403), ("zebra-", 403), ("search-", 200)] {
                let answer: HTTPAnswer = try teams.send(
                    "PUT /v1/rollback?force=true&version=\(version)&prefix=\(prefix)")
                #expect(answer.status == status, "\(answer)")
            }
            #expect(try teams.send("GET /v1/rules/search-slots").status == 200)
        }

        /// Reads the events while both teams have calls, until the team's own key has come twice.
        private static func events(_ teams: TwoTeams) throws {
            let socket = try Socket(port: teams.node.httpPort, timeout: 30)
            let head: String = "Host: 127.0.0.1\r\nAuthorization: Bearer \(teams.search)"
            try socket.write(Array("GET /v1/events HTTP/1.1\r\n\(head)\r\n\r\n".utf8))
            var bytes: [UInt8] = []
            var text: String { String(decoding: bytes, as: UTF8.self) }
            for _ in 0..<60 where text.ranges(of: "search-user").count < 2 {
                for team in ["zebra", "search"] { try teams.spend(team) }
                guard try socket.read(into: &bytes) else { break }
            }
            #expect(text.contains("search-user") && text.contains("event: cluster"), "\(text)")
            #expect(!text.contains("zebra") && !text.contains("event: history"), "\(text)")
        }

        // MARK: Redis

        /// Their keys belong to no rule.
        private static let forbiddenCommands: [String] = [
            "cl.throttle k 1 1 1", "increx k", "gcra k 1 1 1", "get k", "incr k", "incrby k 1", "decr k", "decrby k 1",
            "set k 1", "setnx k 1", "setex k 1 1", "psetex k 1 1", "mget k", "exists k", "hgetall k", "expire k 1",
            "pexpire k 1", "expireat k 1", "pexpireat k 1", "persist k", "expiretime k", "pexpiretime k", "ttl k",
            "pttl k", "mr.clear k:*", "del k", "unlink k",
        ]
        private static let neutralCommands: [String] = [
            "ping", "echo a", "hello 2", "command count", "client info", "info", "select 1", "role", "readonly",
            "readwrite", "module list", "sentinel masters", "script exists a", "subscribe a", "unsubscribe a",
            "psubscribe a", "punsubscribe a", "multi", "quit", "reset",
        ]

        private func redis(_ teams: TwoTeams) throws {
            var tested: Set<String> = []
            func connect() throws -> RESPClient {
                let client: RESPClient = try teams.node.client()
                try #require(ask(client, "auth", teams.search) == .simple("OK"))
                return client
            }
            func ask(_ client: RESPClient, _ words: String...) throws -> Reply {
                let all: [String] = words[0].split(separator: " ").map(String.init) + words.dropFirst()
                tested.insert(all[0])
                return try client.ask(all)
            }
            func isForbidden(_ reply: Reply) -> Bool { reply.errorText?.hasPrefix("NOPERM") == true }
            let client: RESPClient = try connect()
            for line in Self.forbiddenCommands { #expect(try isForbidden(ask(client, line)), "\(line)") }
            for line in Self.neutralCommands {
                let reply: Reply = try ask(connect(), line)
                #expect(reply.errorText == nil && !"\(reply)".contains(#/zebra|allowed:/#), "\(line): \(reply)")
            }
            #expect(try ask(client, "mr.acquire search-api k").integers?.first == 0)
            #expect(try isForbidden(ask(client, "mr.acquire zebra-api zebra-user")))
            #expect(try isForbidden(ask(client, "mr.enter zebra-slots k")))
            guard case .array(let slot) = try ask(client, "mr.enter search-slots k"), case .bulk(let id) = slot[0]
            else {
                throw HarnessError("the team gets no slot")
            }
            #expect(try ask(client, "mr.renew", id).errorText == nil && ask(client, "mr.leave", id) == .integer(1))

            let script: String = "return redis.call('MR.ACQUIRE', ARGV[1], KEYS[1])"
            guard case .bulk(let digest) = try ask(client, "script load", script) else {
                throw HarnessError("no digest")
            }
            for (command, name) in [("eval", script), ("evalsha", digest)] {
                #expect(try ask(client, command, name, "1", "k", "search-api").integers?.first == 0)
                #expect(try isForbidden(ask(client, command, name, "1", "zebra-user", "zebra-api")))
            }
            let counter: String =
                "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n"
            #expect(try isForbidden(ask(client, "eval", counter, "1", "k", "60")))

            for end in ["exec", "discard"] {
                _ = try ask(client, "multi")
                #expect(try ask(client, "mr.acquire search-api k") == .simple("QUEUED"))
                #expect(try isForbidden(ask(client, "mr.acquire zebra-api zebra-user")))
                #expect(try (ask(client, end).errorText?.hasPrefix("EXECABORT") == true) == (end == "exec"))
            }
            guard case .array(let names) = try client.ask("COMMAND", "LIST") else { throw HarnessError("no commands") }
            #expect(
                tested.symmetricDifference(names.compactMap { if case .bulk(let name) = $0 { name } else { nil } })
                    == [])
        }

        // MARK: gRPC

        private func grpc(_ teams: TwoTeams) throws {
            let paths: [String] = try Repository.text(of: "Sources/Frontends/GRPCFrontend/Calls/Method.swift")
                .matches(of: #/"(/[\w.]+/\w+)"/#).map { String($0.1) }
            try #require(paths.count > 10)
            let (ok, permissionDenied): (Int, Int) = (0, 7)
            let descriptor = RateLimitDescriptor.with { $0.entries = [.with { ($0.key, $0.value) = ("user", "a") }] }
            func reservation(_ team: String) -> ReserveRequest {
                .with { ($0.domain, $0.descriptors, $0.amount) = (team, [descriptor], 1) }
            }
            for path in paths {
                func expectOwn(_ request: (String) -> some Message) throws {
                    #expect(try teams.call(path, request("zebra")).status == permissionDenied, "\(path)")
                    #expect(try teams.call(path, request("search")).status == ok, "\(path)")
                }
                switch path.split(separator: "/")[1] {
                case "ShouldRateLimit":
                    try expectOwn { team in RateLimitRequest.with { ($0.domain, $0.descriptors) = (team, [descriptor]) }
                    }
                case "StreamRateLimitQuotas":
                    try expectOwn { team in RateLimitQuotaUsageReports.with { $0.domain = team } }
                case "Reserve": try expectOwn(reservation)
                case "Commit":
                    let made = try teams.call("/millrace.v1.Reservations/Reserve", reservation("search"))
                    let id: String = try ReserveResponse(serializedBytes: made.message).reservationID
                    #expect(try teams.call(path, CommitRequest.with { $0.reservationID = id }).status == ok)
                case "GetRateLimits":
                    #expect(try teams.call(path, GubernatorGetRateLimitsReq()).status == permissionDenied)
                case "HealthCheck", "LiveCheck", "Check", "Watch", "ServerReflectionInfo":
                    // They need no token.
                    let answer = try teams.call(path, Google_Protobuf_Empty())
                    #expect(answer.status ?? ok == ok && !answer.message.contains(Array("zebra".utf8)), "\(path)")
                default: Issue.record("\(path) has no entry")
                }
            }
        }
    }
}
