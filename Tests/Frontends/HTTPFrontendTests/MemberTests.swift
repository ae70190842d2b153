import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

@Suite(.inRealTime) struct MemberTests {
    @Test("Members are added, replaced and removed, and the answer is the new list")
    func changes() async throws {
        try await Bench.run { bench in
            let first = #"{"address":"10.0.0.1:7101","behind":7,"id":1,"state":"joining"}"#
            #expect(try await bench.call("GET", "/v1/members").body == #"{"leader":null,"members":[\#(first)]}"#)
            let second = #"{"address":"[::1]:7102","behind":7,"id":2,"state":"joining"}"#
            let added = try await bench.call("PUT", "/v1/members/2?address=%5B::1%5D:7102")
            #expect(added.body == #"{"leader":null,"members":[\#(first),\#(second)]}"#)
            let replaced = try await bench.call("PUT", "/v1/members/3?address=c:7&replaces=1&replaces=2")
            #expect(
                replaced.body
                    == #"{"leader":null,"members":[{"address":"c:7","behind":7,"id":3,"state":"joining"}]}"#)
            let several = try await bench.call("PUT", "/v1/members/4?address=d:7&also=5=e:7&also=6%3Df:7")
            #expect(several.status == 200 && bench.control.state.withLock { $0.members.count } == 4)
            let three = try await bench.call("DELETE", "/v1/members/4?also=5&also=6")
            #expect(three.body == replaced.body)
            #expect(try await bench.call("DELETE", "/v1/members/3").body == #"{"leader":null,"members":[]}"#)
        }
    }

    @Test(
        "A request that cannot be meant changes nothing, and the answer says what to write",
        arguments: [
            ("PUT", "/v1/members/2", "the parameter 'address' is missing"),
            ("PUT", "/v1/members/2?address=host", "write HOST:PORT"),
            ("PUT", "/v1/members/2?address=host:0", "'host:0' has no port"),
            ("PUT", "/v1/members/2?address=a%0Ab:1", "only visible ASCII"),
            ("PUT", "/v1/members/2?address=a%C2%9Bb:1", "only visible ASCII"),
            ("PUT", "/v1/members/2?address=h:1&also=3=%1Bc:1", "only visible ASCII"),
            ("PUT", "/v1/members/2?also=3=h:1", "the parameter 'address' is missing"),
            ("PUT", "/v1/members/2?address=h:1&also=h:2", "write NUMBER=HOST:PORT"),
            ("PUT", "/v1/members/2?address=h:1&also=2=h:2", "node 2 would be added twice"),
            ("DELETE", "/v1/members/2?and=3", "unknown parameter 'and'"),
            ("PUT", "/v1/members/0?address=h:1", "a node number"),
            ("PUT", "/v1/members/4294967296?address=h:1", "a node number"),
            ("PUT", "/v1/members/2?address=h:1&replaces=x", "the parameter 'replaces' is 'x'"),
            ("PUT", "/v1/members/2?host=h:1", "unknown parameter 'host'"),
            ("DELETE", "/v1/members/two", "the member is 'two'"), ("PUT", "/v1/leader?node=-1", "the parameter 'node'"),
            ("PUT", "/v1/leader?to=2", "unknown parameter 'to'"),
        ])
    func mistakes(method: String, path: String, part: String) async throws {
        try await Bench.run { bench in
            let before = bench.control.state.withLock { $0.members }
            let answer = try await bench.call(method, path)
            #expect(answer.status == 400 && answer.body.contains(part), "\(answer.body)")
            #expect(bench.control.state.withLock { $0.members } == before)
        }
    }

    @Test("A backup is a file, and no answer if the node cannot make one")
    func backup() async throws {
        try await Bench.run { bench in
            let saved = try await bench.call("GET", "/v1/backup")
            #expect(saved.body == "a backup")
            bench.control.state.withLock { $0.failure = ControlError(.unavailable, "no majority") }
            let refused = try await bench.call("GET", "/v1/backup")
            #expect(refused.status == 503)
        }
    }

    @Test("The leadership goes to the node that is named, or to the best one")
    func leader() async throws {
        try await Bench.run { bench in
            let named = try await bench.call("PUT", "/v1/leader?node=2")
            #expect(named.body == #"{"leader":2}"#)
            let best = try await bench.call("PUT", "/v1/leader")
            #expect(best.body == #"{"leader":3}"#)
        }
    }
}
