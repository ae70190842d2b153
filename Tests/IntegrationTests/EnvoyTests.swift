import Foundation
import Synchronization
import TestSupport
import Testing

extension SystemTests {
    /// The rate limit service, as a real Envoy and gRPC's own client see it.
    @Suite(.timeLimit(.minutes(5)))
    struct EnvoyTests {
        /// As envoyproxy/ratelimit reads it.
        private static func rules(
            _ requests: Int, per unit: String, counting: String? = nil, in folder: TemporaryFolder
        ) throws -> String {
            try folder.write(
                "envoy-rules.yaml",
                """
                domain: web
                \(counting.map { "counting: \($0)" } ?? "")
                descriptors:
                  - key: user
                    rate_limit: {unit: \(unit), requests_per_unit: \(requests)}
                """)
        }

        private static func apply(_ file: String, at node: ClusterHarness.Node) throws {
            let result = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(node.httpPort)")
            #expect(result.code == 0 && result.output.contains("envoy.web.user"), "\(result)")
        }

        @Test(
            "Envoy lets requests through up to the limit, says what is left, and denies what nobody decides")
        func limits() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try Self.apply(try Self.rules(3, per: "day", in: cluster.folder), at: cluster.nodes[0])
                let envoy = try Envoy(asking: cluster.nodes.map(\.grpcPort), in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")

                let answers = try (0..<5).map { _ in try envoy.get(user: "ann") }
                #expect(answers.map(\.status) == [200, 200, 200, 429, 429])
                #expect(answers.map { $0.headers["x-ratelimit-remaining"] } == ["2", "1", "0", "0", "0"])
                #expect(answers[0].headers["x-ratelimit-limit"] == "3, 3;w=86400")
                // The window ends at midnight in UTC.
                let reset = answers[3].headers["x-ratelimit-reset"].flatMap { Int($0) } ?? 0
                let end = Int(Date().timeIntervalSince1970) + reset
                #expect((end + 60) % 86_400 < 120, "\(answers[3].headers)")

                // One node is lost, and the others decide for it.
                cluster.kill(cluster.nodes[2])
                try envoy.waitFor(200, user: "bob")
                try envoy.waitFor(429, user: "ann")
                let avoidsIt = try eventually(within: 20) {
                    try (0..<9).allSatisfy { _ in try envoy.get(user: "ann").status != 500 }
                }
                #expect(avoidsIt, "Envoy still asks the dead node")
                // Without a majority, a key whose owner is lost cannot be decided. Envoy denies that, and so nobody
                // passes a limit unseen.
                cluster.kill(cluster.nodes[1])
                try envoy.waitFor(500, user: "cid")
                let denied = try (0..<20).map { try envoy.get(user: "dan-\($0)").status }
                #expect(denied.allSatisfy { [200, 500].contains($0) }, "\(denied)")
            }
        }

        @Test(
            "Three Envoys at three nodes never admit more than the limit together")
        func together() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let limit = 60
                try Self.apply(try Self.rules(limit, per: "year", in: cluster.folder), at: cluster.nodes[0])
                let envoys = try cluster.nodes.map { try Envoy(asking: [$0.grpcPort], in: cluster.folder) }
                defer { for envoy in envoys { envoy.destroy() } }
                for envoy in envoys { try envoy.waitFor(200, user: "first") }

                let admitted = Atomic(0)
                let ports = envoys.map(\.port)
                DispatchQueue.concurrentPerform(iterations: 6) { i in
                    for _ in 0..<40 {
                        let answer = try? HTTPCall.send("GET /", port: ports[i % 3], headers: ["x-user": "all"])
                        if answer?.status == 200 { admitted.add(1, ordering: .relaxed) }
                    }
                }
                let count = admitted.load(ordering: .relaxed)
                #expect((limit * 9 / 10...limit).contains(count), "\(count) admitted, and the limit is \(limit)")
            }
        }

        @Test(
            "What a response has cost is charged when it has ended")
        func charges() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try Self.apply(try Self.rules(20, per: "year", in: cluster.folder), at: cluster.nodes[0])
                let envoy = try Envoy(.charge, asking: cluster.nodes.map(\.grpcPort), in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")
                // Each request takes a token, and its response five. So 4 of 20 pass, or some more if reports are late.
                var passed = 0
                while try envoy.get(user: "ann").status == 200 { passed += 1 }
                #expect((4..<15).contains(passed))
            }
        }

        /// Each Envoy decides alone. But it only has what its node has taken from the bucket.
        @Test(
            "Three Envoys with quotas at three nodes share the limit by demand, and deny everything without the nodes",
            .long)
        func quotas() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let rate = 30
                try Self.apply(
                    try Self.rules(rate, per: "second", counting: "buckets", in: cluster.folder), at: cluster.nodes[0])
                let envoys = try cluster.nodes.map { try Envoy(.quota, asking: [$0.grpcPort], in: cluster.folder) }
                defer { for envoy in envoys { envoy.destroy() } }
                for envoy in envoys { try envoy.waitFor(200, user: "first") }

                /// The numbers of requests that were admitted at each Envoy, and of those that were denied.
                let counts = Mutex((admitted: [0, 0, 0], denied: 0))
                let (start, ports) = (Date(), envoys.map(\.port))
                var early = [0, 0, 0]
                // The first reports of the demand come after five seconds. It is 8:1:1.
                while Date().timeIntervalSince(start) < 20 {
                    if Date().timeIntervalSince(start) < 11 { early = counts.withLock { $0.admitted } }
                    // Each Envoy is still asked for more than the whole limit.
                    pause(seconds: 0.03)
                    DispatchQueue.concurrentPerform(iterations: 3) { i in
                        for _ in 0..<[24, 3, 3][i] {
                            let answer = try? HTTPCall.send("GET /", port: ports[i], headers: ["x-user": "all"])
                            counts.withLock {
                                if answer?.status == 200 { $0.admitted[i] += 1 }
                                if answer?.status == 429 { $0.denied += 1 }
                            }
                        }
                    }
                }
                let (admitted, denied) = counts.withLock { $0 }
                let (time, count) = (Date().timeIntervalSince(start), admitted.reduce(0, +))
                // An assignment lives for ten seconds.
                #expect(Double(count) <= Double(rate) * (1 + time + 10), "\(count) were admitted in \(time) s")
                let requests = count + denied
                let possible = min(Double(requests), Double(rate) * time)
                #expect(Double(count) >= 0.8 * possible, "\(count) of \(requests) were admitted in \(time) s")

                // Each Envoy asks another node.
                let late = zip(admitted, early).map { Double($0 - $1) }
                let part = late[0] / late.reduce(0, +)
                #expect((0.65...0.92).contains(part), "8 of 10 requests got \(part) of the limit: \(late)")
                let metrics = try HTTPCall.send("GET /metrics", port: cluster.nodes[0].httpPort).body
                #expect(metrics.contains("millrace_quota_streams 1\n"))

                for node in cluster.nodes { cluster.kill(node) }
                for envoy in envoys {
                    try envoy.waitFor(429, user: "all")
                    #expect(try (0..<20).allSatisfy { _ in try envoy.get(user: "all").status == 429 })
                    // Nobody says how much a new user may have.
                    #expect(try envoy.get(user: "new").status == 429)
                }
            }
        }

        @Test(
            "Envoy takes its quota stream to another node when its own hangs",
            .long)
        func hangingNode() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try Self.apply(try Self.rules(30, per: "second", in: cluster.folder), at: cluster.nodes[0])
                let envoy = try Envoy(.quota, asking: cluster.nodes.map(\.grpcPort), in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "before")
                var serving: ClusterHarness.Node?
                _ = eventually(within: 10) {
                    serving = try? cluster.nodes.first { try $0.get("/metrics").body.contains("quota_streams 1\n") }
                    return serving != nil
                }
                let node = try #require(serving)
                cluster.freeze(node)
                defer { cluster.thaw(node) }
                try envoy.waitFor(200, user: "after")
            }
        }

        /// The script knows no definitions: it gets them from the node.
        private static let script = """
            import sys, grpc
            from google.protobuf import descriptor_pool, message_factory
            from grpc_health.v1 import health_pb2, health_pb2_grpc
            from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

            channel = grpc.insecure_channel(sys.argv[1])
            health = health_pb2_grpc.HealthStub(channel)
            print(health.Check(health_pb2.HealthCheckRequest(), timeout=20).status)

            pool = descriptor_pool.DescriptorPool(ProtoReflectionDescriptorDatabase(channel))
            method = pool.FindServiceByName("envoy.service.ratelimit.v3.RateLimitService").methods[0]
            Request = message_factory.GetMessageClass(method.input_type)
            Response = message_factory.GetMessageClass(method.output_type)
            ask = channel.unary_unary(
                "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit",
                request_serializer=Request.SerializeToString, response_deserializer=Response.FromString)
            for _ in range(3):
                response = ask(Request(domain="web", descriptors=[{"entries": [{"key": "user", "value": "1"}]}]), timeout=20)
                print(response.overall_code, response.statuses[0].limit_remaining)
            try:
                ask(Request(), timeout=20)
            except grpc.RpcError as error:
                print(error.code().name)

            def call(name, service="millrace.v1.Reservations", **fields):
                method = pool.FindServiceByName(service).methods_by_name[name]
                request = message_factory.GetMessageClass(method.input_type)(**fields).SerializeToString()
                answer = channel.unary_unary(f"/{service}/{name}")(request, timeout=20)
                return message_factory.GetMessageClass(method.output_type).FromString(answer)
            user = {"domain": "web", "descriptors": [{"entries": [{"key": "user", "value": "2"}]}]}
            held = call("Reserve", amount=2, **user)
            print(call("Commit", reservation_id=held.reservation_id, actual_amount=1).returned)

            hit = {"name": "n", "unique_key": "k", "hits": 2, "limit": 3, "duration": 3_600_000}
            print([(r.status, r.remaining) for r in call("GetRateLimits", "pb.gubernator.V1", requests=[hit, hit]).responses])
            print(call("HealthCheck", "pb.gubernator.V1").peer_count)
            """

        @Test(
            "gRPC's own client finds the services by reflection and uses them")
        func grpcio() throws {
            let python = try Tool.path("python3")
            try ClusterHarness.run(nodes: 1) { cluster in
                try Self.apply(try Self.rules(2, per: "year", in: cluster.folder), at: cluster.nodes[0])
                let result = try Binary.run(
                    program: python, ["-c", Self.script, "127.0.0.1:\(cluster.nodes[0].grpcPort)"], within: 60)
                #expect(result.output == "1\n1 1\n1 0\n2 0\nINVALID_ARGUMENT\n1\n[(0, 1), (1, 1)]\n1\n", "\(result)")
            }
        }
    }
}
