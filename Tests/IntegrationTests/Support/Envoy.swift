import Foundation
import TestSupport

/// A real Envoy, in front of a page that says hello. It uses one of Millrace's services, and denies the requests that
/// nobody decides.
final class Envoy {
    enum Service {
        /// It asks about each request.
        case rateLimit
        /// The same. It also reports that each response has cost five tokens.
        case charge
        /// It reports its requests, and gets quotas.
        case quota
    }

    let port: Int
    private let process: ChildProcess
    private let log: String

    /// Starts Envoy. It asks the nodes at these ports, as long as they say that they are healthy.
    convenience init(_ service: Service = .rateLimit, asking nodes: [Int], in folder: TemporaryFolder) throws {
        let ports = try FreePorts.take(2)
        let configuration = Envoy.configuration(service, port: ports[0], page: ports[1], nodes: nodes)
        try self.init(configuration, port: ports[0], in: folder)
    }

    /// Starts Envoy with this configuration, in which it listens at `port`.
    init(_ configuration: String, port: Int, in folder: TemporaryFolder) throws {
        let program = try Tool.path("envoy")
        self.port = port
        let configuration = try folder.write("envoy-\(port).yaml", configuration)
        log = folder.file("envoy-\(port).log")
        process = try ChildProcess(
            program, ["--config-path", configuration, "--concurrency", "1", "--disable-hot-restart"], output: log,
            errors: log)
    }

    func destroy() { process.destroy() }

    /// Sends a request of a user.
    func get(user: String) throws -> HTTPAnswer {
        try HTTPCall.send("GET /", port: port, headers: ["x-user": user], timeout: 20)
    }

    /// Waits until a request gets this status.
    func waitFor(_ status: Int, user: String) throws {
        guard eventually(within: 60, { (try? get(user: user))?.status == status }) else {
            throw HarnessError(
                "no status \(status): \(String(describing: try? get(user: user)))\n\(Binary.text(of: log).suffix(3000))"
            )
        }
    }

    /// The filter only asks about requests that go to a cluster. So the page has a port of its own.
    private static func configuration(_ service: Service, port: Int, page: Int, nodes: [Int]) -> String {
        let types = "type.googleapis.com/envoy.extensions"
        let endpoints = nodes.map { "{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: \($0)}}}}" }
        return """
            static_resources:
              listeners:
                - address: {socket_address: {address: 127.0.0.1, port_value: \(port)}}
                  filter_chains:
                    - filters:
                        - name: envoy.filters.network.http_connection_manager
                          typed_config:
                            "@type": \(types).filters.network.http_connection_manager.v3.HttpConnectionManager
                            stat_prefix: web
                            # Otherwise, a connection is open for a second after each 429.
                            delayed_close_timeout: 0s
                            route_config:
                              virtual_hosts:
                                - name: web
                                  domains: ["*"]
                                  routes:
                                    - match: {prefix: /}
                                      route: {cluster: page}
                                      typed_per_filter_config: \(reports(service))
                                  rate_limits:
                                    - actions: [{request_headers: {header_name: x-user, descriptor_key: user}}]
                            http_filters:
                              - \(filter(service))
                              - name: report
                                typed_config:
                                  "@type": \(types).filters.http.ratelimit.v3.RateLimit
                                  domain: web
                                  rate_limit_service:
                                    transport_api_version: V3
                                    grpc_service:
                                      envoy_grpc: {cluster_name: millrace}
                                      initial_metadata: [{key: millrace-purpose, value: charge}]
                              - name: envoy.filters.http.router
                                typed_config: {"@type": \(types).filters.http.router.v3.Router}
                - address: {socket_address: {address: 127.0.0.1, port_value: \(page)}}
                  filter_chains:
                    - filters:
                        - name: envoy.filters.network.http_connection_manager
                          typed_config:
                            "@type": \(types).filters.network.http_connection_manager.v3.HttpConnectionManager
                            stat_prefix: page
                            route_config:
                              virtual_hosts:
                                - name: page
                                  domains: ["*"]
                                  routes:
                                    - match: {prefix: /}
                                      direct_response: {status: 200, body: {inline_string: hello}}
                            http_filters:
                              - name: envoy.filters.http.router
                                typed_config: {"@type": \(types).filters.http.router.v3.Router}
              clusters:
                - name: page
                  connect_timeout: 5s
                  load_assignment:
                    cluster_name: page
                    endpoints:
                      - lb_endpoints:
                          - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: \(page)}}}
                - name: millrace
                  connect_timeout: 5s
                  typed_extension_protocol_options:
                    envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
                      "@type": \(types).upstreams.http.v3.HttpProtocolOptions
                      explicit_http_config: {http2_protocol_options: {connection_keepalive: {interval: 1s, timeout: 5s}}}
                  health_checks:
                    - {timeout: 5s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, grpc_health_check: {}}
                  # Even if all nodes seem ill, they are asked.
                  load_assignment:
                    cluster_name: millrace
                    endpoints: [{lb_endpoints: [\(endpoints.joined(separator: ", "))]}]
            """
    }
}

extension Envoy {
    /// What the second filter reports when a response has ended. Otherwise, it is not used.
    private static func reports(_ service: Service) -> String {
        let limits = """
            [{actions: [{request_headers: {header_name: x-user, descriptor_key: user}}],
            hits_addend: {number: 5}, apply_on_stream_done: true}]
            """
        let type = "type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute"
        let disabled = "{\"@type\": type.googleapis.com/envoy.config.route.v3.FilterConfig, disabled: true}"
        let settings = "{\"@type\": \(type), rate_limits: \(limits)}"
        return "{report: \(service == .charge ? settings : disabled)}".split(separator: "\n").joined(separator: " ")
    }

    /// The filter in one line, as JSON.
    private static func filter(_ service: Service) -> String {
        let types = "type.googleapis.com/envoy"
        let header = """
            {"name": "user", "typed_config": {
              "@type": "\(types).type.matcher.v3.HttpRequestHeaderMatchInput", "header_name": "x-user"}}
            """
        let deny = #"{"fallback_rate_limit": {"blanket_rule": "DENY_ALL"}}"#
        let filter =
            switch service {
            // The default timeout of 20 ms is too short for a test machine.
            case .rateLimit, .charge:
                """
                {"name": "envoy.filters.http.ratelimit", "typed_config": {
                  "@type": "\(types).extensions.filters.http.ratelimit.v3.RateLimit", "domain": "web",
                  "failure_mode_deny": true, "enable_x_ratelimit_headers": "DRAFT_VERSION_03", "timeout": "5s",
                  "rate_limit_service": {
                    "transport_api_version": "V3", "grpc_service": {"envoy_grpc": {"cluster_name": "millrace"}}}}}
                """
            case .quota:
                """
                {"name": "envoy.filters.http.rate_limit_quota", "typed_config": {
                  "@type": "\(types).extensions.filters.http.rate_limit_quota.v3.RateLimitQuotaFilterConfig",
                  "domain": "web", "rlqs_server": {"envoy_grpc": {"cluster_name": "millrace"}},
                  "bucket_matchers": {"matcher_list": {"matchers": [{
                    "predicate": {"single_predicate": {
                      "input": \(header), "value_match": {"safe_regex": {"google_re2": {}, "regex": ".+"}}}},
                    "on_match": {"action": {"name": "quota", "typed_config": {
                      "@type": "\(types).extensions.filters.http.rate_limit_quota.v3.RateLimitQuotaBucketSettings",
                      "bucket_id_builder": {"bucket_id_builder": {"user": {"custom_value": \(header)}}},
                      "reporting_interval": "5s",
                      "no_assignment_behavior": \(deny), "expired_assignment_behavior": \(deny)}}}}]}}}}
                """
            }
        return filter.split(separator: "\n").joined(separator: " ")
    }
}
