import Foundation

/// Stands in for the controller of ingress-nginx: it turns the guide's YAML into a configuration for plain nginx.
enum IngressNginx {
    /// The contents of the `http` block for an Ingress with the guide's annotations, and for one with an allow list.
    static func configuration(from blocks: [String]) throws -> [String] {
        let yaml: String = blocks.joined()
        let (url, map): (String, String) = try (value(of: "auth-url", in: yaml), value(of: "set-headers", in: yaml))
        guard try map == value(of: "namespace", in: yaml) + "/" + value(of: "name", in: yaml) else {
            throw HarnessError("there is no ConfigMap \(map)")
        }
        let fields: String = blocks[0].matches(of: #/\n  ([\w-]+): (\S+)/#).map { "proxy_set_header \($0.1) \($0.2);" }
            .joined()
        let inLocations: String = try snippet("location", in: yaml)
        let text: String = """
            \(try snippet("http", in: yaml))
            upstream service { server 127.0.0.1:8081; server 127.0.0.1:8082; server 127.0.0.1:8083; }
            server {
                listen 8000;
                location = /question {
                    internal;
                    proxy_intercept_errors off;
                    proxy_http_version 1.1;
                    proxy_pass_request_body off;
                    proxy_set_header Content-Length "";
                    # As with compute-full-forwarded-for, the last entry is a load balancer.
                    proxy_set_header X-Forwarded-For "$remote_addr, 192.0.2.200";
                    \(fields)
                    set $url \(url.replacing("millrace-api.default.svc.cluster.local:8080", with: "service"));
                    proxy_pass $url;
                }
                location / { auth_request /question; \(inLocations) proxy_pass http://127.0.0.1:3000; }
                location /private { deny all; \(inLocations) proxy_pass http://127.0.0.1:3000; }
                \(try snippet("server", in: yaml))
            }
            """
        return [text]
    }

    private static func value(of name: String, in yaml: String) throws -> String {
        try text(matching: name + #": ([^\s,}]+)"#, in: yaml)
    }

    private static func snippet(_ place: String, in yaml: String) throws -> String {
        try text(matching: place + #"-snippet: \|\n((?:    .*\n)+)"#, in: yaml)
    }

    private static func text(matching pattern: String, in yaml: String) throws -> String {
        guard let text = try yaml.firstMatch(of: Regex(pattern))?[1].substring else {
            throw HarnessError("nothing in the guide matches \(pattern)")
        }
        return String(text)
    }
}
