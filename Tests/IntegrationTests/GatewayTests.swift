import Foundation
import Testing
import TestSupport

extension SystemTests {
    /// The manifests for gateways on Kubernetes, without Kubernetes: a real Envoy gets what they add.
    @Suite(.timeLimit(.minutes(5)))
    struct GatewayTests {
        private static func page(_ path: String) throws -> String {
            let file = Repository.file("docs/\(path)")
            return try String(contentsOf: file, encoding: .utf8)
                // That is too short for a test machine.
                .replacingOccurrences(of: "timeout: 0.1s", with: "timeout: 5s")
        }

        /// The two things that the manifest for Envoy Gateway adds, each as a list's item.
        private static func manifest(asking port: Int) throws -> (filter: String, cluster: String) {
            let manifest = try page("deploy/envoy-gateway.yaml")
                .replacingOccurrences(of: "millrace.default.svc.cluster.local", with: "127.0.0.1")
                .replacingOccurrences(of: "port_value: 9080", with: "port_value: \(port)")
            let values = manifest.components(separatedBy: "        value:\n").dropFirst().map { part in
                part.components(separatedBy: "\n").prefix { $0.hasPrefix("          ") }.enumerated()
                    .map { ($0 == 0 ? "- " : "  ") + $1.dropFirst(10) }.joined(separator: "\n")
            }
            try #require(values.count == 2, "\(values)")
            return (values[0], values[1])
        }

        private static func moved(_ text: String, by columns: Int) -> String {
            text.split(separator: "\n").map { String(repeating: " ", count: columns) + $0 }.joined(separator: "\n")
        }

        /// Starts an Envoy with a listener like the one that Envoy Gateway makes, and these filters in the first
        /// places.
        private static func envoy(
            filters: String, cluster: String, before page: Int, in folder: TemporaryFolder
        ) throws -> Envoy {
            let types = "type.googleapis.com/envoy.extensions.filters"
            let port = try FreePorts.take(1)[0]
            let configuration = """
                static_resources:
                  listeners:
                    - address: {socket_address: {address: 127.0.0.1, port_value: \(port)}}
                      default_filter_chain:
                        filters:
                          - name: envoy.filters.network.http_connection_manager
                            typed_config:
                              "@type": \(types).network.http_connection_manager.v3.HttpConnectionManager
                              stat_prefix: http
                              route_config:
                                virtual_hosts:
                                  - name: web
                                    domains: ["*"]
                                    routes: [{match: {prefix: /}, route: {cluster: page, prefix_rewrite: /healthz}}]
                              http_filters:
                \(moved(filters, by: 16))
                                - name: envoy.filters.http.router
                                  typed_config: {"@type": \(types).http.router.v3.Router}
                  clusters:
                    - name: page
                      load_assignment:
                        cluster_name: page
                        endpoints:
                          - lb_endpoints:
                              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: \(page)}}}
                \(moved(cluster, by: 4))
                """
            return try Envoy(configuration, port: port, in: folder)
        }

        private static func apply(_ rules: String, at node: ClusterHarness.Node, in folder: TemporaryFolder) throws {
            let file = try folder.write("domain.yaml", rules)
            let applied = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(node.httpPort)")
            #expect(applied.code == 0, "\(applied)")
        }

        @Test("The manifest for Envoy Gateway limits the users of a route")
        func manifest() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let rules = "{domain: web, descriptors: [{key: user, rate_limit: {unit: day, requests_per_unit: 3}}]}"
                try Self.apply(rules, at: node, in: cluster.folder)
                let added = try Self.manifest(asking: node.grpcPort)
                let envoy = try Self.envoy(
                    filters: added.filter, cluster: added.cluster, before: node.httpPort, in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")
                let answers = try (0..<4).map { _ in try envoy.get(user: "ann") }
                #expect(answers.map(\.status) == [200, 200, 200, 429])
                #expect(answers[3].headers["x-ratelimit-limit"] == "3, 3;w=86400")
            }
        }

        @Test("Envoy takes the most that an answer can cost, and gives back the rest")
        func returns() throws {
            let blocks = try Self.page("guides/envoy.md").components(separatedBy: "```yaml\n").dropFirst()
                .map { $0.components(separatedBy: "\n```")[0] }
            let filter = try #require(blocks.first { $0.contains("is_negative_hits") })
                .replacingOccurrences(of: "x-customer", with: "x-user")
            let counter = """
                - name: count
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.set_metadata.v3.Config
                    metadata: [{metadata_namespace: io.envoy.ai_gateway, value: {unused: 280}}]
                """
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let limit = "{key: customer, rate_limit: {unit: year, requests_per_unit: 1000}}"
                try Self.apply("{domain: ai, counting: buckets, descriptors: [\(limit)]}", at: node, in: cluster.folder)
                let envoy = try Self.envoy(
                    filters: filter + "\n" + counter, cluster: try Self.manifest(asking: node.grpcPort).cluster,
                    before: node.httpPort, in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")
                // Each answer needs 400 tokens and keeps 120. After six, 280 are left.
                for _ in 0..<6 { try envoy.waitFor(200, user: "ann") }
                #expect(try (0..<10).allSatisfy { _ in try envoy.get(user: "ann").status == 429 })
            }
        }

        @Test("Behind Envoy AI Gateway, each answer is charged to the customer's budget")
        func budgets() throws {
            let blocks = try Self.page("guides/envoy.md").components(separatedBy: "```yaml\n").dropFirst()
                .map { $0.components(separatedBy: "\n```")[0] }
            let filters = try #require(blocks.first { $0.contains("llm_total_token") })
                .replacingOccurrences(of: "x-customer", with: "x-user")
            let rules = try #require(blocks.first { $0.hasPrefix("domain: ai") })
                .replacingOccurrences(of: "minute", with: "day")
            // In the place of the gateway, this filter says how many tokens the answer had.
            let counter = """
                - name: count
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.set_metadata.v3.Config
                    metadata: [{metadata_namespace: io.envoy.ai_gateway, value: {llm_total_token: 400}}]
                """
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                try Self.apply(rules, at: node, in: cluster.folder)
                let envoy = try Self.envoy(
                    filters: filters + "\n" + counter, cluster: try Self.manifest(asking: node.grpcPort).cluster,
                    before: node.httpPort, in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")
                // Three answers cost 1,200 of the 1,000 tokens. Their reports may be a little late.
                var passed = 0
                while passed < 50, try envoy.get(user: "ann").status == 200 { passed += 1 }
                #expect((3..<50).contains(passed))
                try envoy.waitFor(429, user: "ann")
            }
        }
    }
}
