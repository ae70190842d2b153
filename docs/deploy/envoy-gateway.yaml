# Makes Millrace the rate limit service of Envoy Gateway's gateway 'eg': see docs/guides/kubernetes.md.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata:
  name: millrace
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: eg}
  type: JSONPatch
  jsonPatches:
    - type: type.googleapis.com/envoy.config.listener.v3.Listener
      # NAMESPACE/GATEWAY/LISTENER. From Envoy Gateway 1.10 on, it is tcp-PORT, such as tcp-80.
      name: default/eg/http
      operation:
        op: add
        path: /default_filter_chain/filters/0/typed_config/http_filters/0
        value:
          name: millrace
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
            domain: web
            # What the limits of the domain count.
            rate_limits:
              - actions: [{request_headers: {header_name: x-user, descriptor_key: user}}]
            # If no node can decide, requests are denied. Otherwise, nobody would keep the limit.
            failure_mode_deny: true
            timeout: 0.1s
            enable_x_ratelimit_headers: DRAFT_VERSION_03
            rate_limit_service:
              transport_api_version: V3
              grpc_service:
                envoy_grpc: {cluster_name: millrace}
                # Only calls that no node has seen are repeated. Envoy takes max_interval as each attempt's timeout.
                retry_policy:
                  num_retries: 2
                  retry_on: connect-failure,refused-stream
                  retry_back_off: {base_interval: 0.001s, max_interval: 10s}
                initial_metadata: [{key: authorization, value: Bearer TOKEN}]
    - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
      name: millrace
      operation:
        op: add
        path: ""
        value:
          name: millrace
          # The name leads to all nodes, and the health checks leave out those that cannot decide.
          type: STRICT_DNS
          connect_timeout: 1s
          typed_extension_protocol_options:
            envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
              "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
              explicit_http_config: {http2_protocol_options: {connection_keepalive: {interval: 1s, timeout: 2s}}}
          health_checks:
            - {timeout: 1s, interval: 1s, no_traffic_interval: 1s, unhealthy_threshold: 1, healthy_threshold: 1, grpc_health_check: {}}
          load_assignment:
            cluster_name: millrace
            endpoints:
              - lb_endpoints:
                  - endpoint:
                      address: {socket_address: {address: millrace.default.svc.cluster.local, port_value: 9080}}
