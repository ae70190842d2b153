import Foundation
import Testing

extension SystemTests {
    @Suite(.timeLimit(.minutes(5)))
    struct KeyBudgetTests {
        @Test("A flood of keys is refused with its own reason, keeps what it has, and leaves other limits alone")
        func flood() throws {
            // The smallest setting counts.
            try ClusterHarness.run(
                nodes: 3, prepare: { if $0.id == 2 { $0.extraArguments = ["--key-memory", "2304k"] } }
            ) {
                cluster in
                let node = cluster.nodes[0]
                try cluster.apply(#"{"rules":[{"name":"signup","rate":{"tokens":2,"per":"1d"}}]}"#)
                try cluster.apply(#"{"domain":"web","counting":"buckets","descriptors":[{"key":"other"}]}"#)
                try #require(try eventually(within: 20) { try node.metric("millrace_key_budget") == 16_384 })
                let client = try node.client()

                let made = numberedKeys("made-up", 22_000)
                let answers = try client.decide(all: made.map { Throttle.oncePerDay.command($0) })
                let refusals = answers.filter { !$0.isAllowed }
                let other = Throttle(tokens: 1_000, seconds: 86_400)
                let users = try client.decide(all: numberedKeys("user", 400).map { other.command($0) })
                let full = users.count { $0.isAllowed && $0.remaining == 999 }
                print("  \(made.count - refusals.count) keys of the flood got room; \(full) of 400 others are full")
                // Eight ninths of the 256 places of each range, rounded up. A range that moves may take a few more.
                #expect((64 * 228...64 * 230).contains(made.count - refusals.count))
                #expect(refusals.allSatisfy { ($0.remaining, $0.retryAfter, $0.resetAfter) == (0, 10, 0) })
                #expect(full == 400)
                let again = try client.decide(all: made.prefix(500).map { Throttle.oncePerDay.command($0) })
                #expect(again.allSatisfy { !$0.isAllowed && $0.resetAfter > 86_000 }, "no live key is forgotten")

                let counted = try cluster.nodes.map { try $0.metric("millrace_owner_no_room_total") }.reduce(0, +)
                #expect(Int(counted) == refusals.count)
                #expect((0.88...1).contains(try node.metric("millrace_key_budget_used_ratio")))
                try expectShortage(of: "the callers' own limit of 1 per 1d", in: cluster)
                try expectReasonForOwnLimits(at: node)
                try expectReasonForRule(at: node)
            }
        }

        @Test("A flood of keys under a quota shows in the cluster's health, with its rule")
        func floodOfQuota() throws {
            try ClusterHarness.run(nodes: 1, prepare: { $0.extraArguments = ["--key-memory", "8m"] }) { cluster in
                let node = cluster.nodes[0]
                try cluster.apply(#"{"rules":[{"name":"trial","quota":{"tokens":5,"per":"30d"}}]}"#)
                try #require(try eventually(within: 20) { try node.metric("millrace_account_budget") == 16_384 })
                let keys = numberedKeys("made-up", 9_000)
                let answers = try node.client().decide(all: keys.map { ["MR.ACQUIRE", "trial", $0] })
                let refusals = answers.filter { !$0.isAllowed }.map { [$0.remaining, $0.retryAfter, $0.resetAfter] }
                #expect(Set(refusals) == [[0, 10, 0]])
                try expectShortage(of: "the rule 'trial'", in: cluster)
                // The budget stays nearly used when the refusals have ended.
                let warning = "The memory for keys is 89 % used"
                #expect(try eventually(within: 30) { try node.get("/v1/cluster").body.contains(warning) })
            }
        }

        private func expectShortage(of limit: String, in cluster: ClusterHarness) throws {
            #expect(eventually(within: 10) { cluster.nodes.contains { $0.logText.contains(limit) } })
            let warning = "New keys are being refused"
            #expect(try eventually(within: 10) { try cluster.nodes[0].get("/v1/cluster").body.contains(warning) })
        }

        /// The same numbers are the same limit in all front ends that count at the owners.
        private func expectReasonForOwnLimits(at node: ClusterHarness.Node) throws {
            let request =
                #"{"name":"api","uniqueKey":"new","hits":"1","limit":"1","duration":"86400000","algorithm":1}"#
            let limits = try HTTPCall.send(
                "POST /v1/GetRateLimits", port: node.httpPort, body: #"{"requests":[\#(request)]}"#)
            let answer = try #require((limits.json["responses"] as? [[String: Any]])?.first, "\(limits)")
            #expect(answer["status"] as? String == "OVER_LIMIT" && answer["error"] as? String == "")
            #expect(answer["metadata"] as? [String: String] == ["noRoom": "true"])

            let descriptor = #"{"entries":[{"key":"user","value":"new"}],"limit":{"requestsPerUnit":1,"unit":"DAY"}}"#
            let envoy = try HTTPCall.send(
                "POST /json", port: node.httpPort, body: #"{"domain":"web","descriptors":[\#(descriptor)]}"#)
            #expect(envoy.status == 200, "the log counts Envoy's own limits, and has room: \(envoy)")
        }

        private func expectReasonForRule(at node: ClusterHarness.Node) throws {
            let keys = numberedKeys("second", 2_000)
            let answers = try node.client().decide(all: keys.map { ["MR.ACQUIRE", "signup", $0] })
            let refused = keys[try #require(answers.lastIndex { !$0.isAllowed })]
            for path in ["acquire", "acquire", "charge"] {
                let answer = try HTTPCall.send(
                    "POST /v1/\(path)", port: node.httpPort, body: #"{"rule":"signup","key":"\#(refused)","cost":1}"#)
                #expect(answer.status == 429 && answer.json["noRoom"] as? Bool == true, "\(path): \(answer)")
                #expect(answer.headers["retry-after"] == "10", "\(path): \(answer)")
            }
            // A key that has a record is refused only for what it has used.
            let known = keys[try #require(answers.firstIndex { $0.isAllowed })]
            // The reservation moves the rule to the log, which must take the key over.
            for path in ["acquire", "reserve"] {
                let answer = try HTTPCall.send(
                    "POST /v1/\(path)", port: node.httpPort, body: #"{"rule":"signup","key":"\#(known)","cost":2}"#)
                #expect(answer.status == 429 && answer.json["noRoom"] == nil, "\(path): \(answer)")
            }
        }
    }
}
