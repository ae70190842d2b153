import Foundation

/// The settings that a site has before a guide's configuration is pasted into it.
///
/// Each site has an error page, which is the application's `/page`, and sets the header field `X-Site`.
enum ProxySite {
    /// The cache keeps answers whatever they say. Visitors from outside 127.0.0.0/16 need a cookie.
    private static let nginx: String = """
        proxy_cache_path cache keys_zone=site:1m;
        proxy_cache site;
        proxy_cache_valid 200 1m;
        proxy_ignore_headers Cache-Control;
        proxy_intercept_errors on;
        error_page 404 429 500 /page;
        error_page 502 504 = /page;
        add_header X-Site kept always;
        add_header X-Cache $upstream_cache_status;
        satisfy any;
        allow 127.0.0.0/16;
        deny all;
        auth_request /sign-in;
        auth_request_set $customer $cookie_customer;

        """
    private static let nginxServer: String = """
        location = /sign-in { internal; if ($cookie_customer = "") { return 401; } return 204; }
        """
    /// No annotation can turn this cache off for the question.
    private static let ingressNginx: String = """
        proxy_cache_path cache keys_zone=site:1m;
        proxy_cache site;
        proxy_cache_valid 200 1m;

        """
    private static let caddy: String = """

        header X-Site kept
        encode gzip
        handle_errors {
            rewrite * /page
            reverse_proxy 127.0.0.1:3000 {
                handle_response {
                    copy_response 503
                }
            }
        }
        """
    private static let traefikMiddlewares: String = """

            site-fields: {headers: {customResponseHeaders: {X-Site: kept}}}
            site-pages: {errors: {status: ["429", "500-599"], service: app, query: /page}}
        """
    /// It names no entry points, and its rule is long, which gives it a high priority.
    private static let traefikRouter: String = """

            api: {rule: "PathPrefix(`/v1/`) && Method(`GET`)", service: app}
        """
    private static let envoy: String = """
                        local_reply_config:
                          mappers:
                            - filter: {status_code_filter: {comparison: {op: GE, value: {default_value: 429, runtime_key: k}}}}
                              body: {inline_string: app /page}
                        route_config:
                          response_headers_to_add: [{header: {key: x-site, value: kept}}]
        """

    /// The code blocks of a guide, with the site's settings among them.
    static func around(_ guide: [String], of kind: ReverseProxy.Kind) -> [String] {
        switch kind {
        case .nginx:
            let withSignIn: String = guide[0].replacing("listen 8000;", with: "listen 8000;" + nginxServer)
            return [
                nginx
                    + withSignIn.replacing(
                        "proxy_cache off;", with: "proxy_cache off; proxy_set_header X-Customer $customer;")
            ]
        case .ingressNginx: return [ingressNginx + guide[0]]
        case .caddy, .debianCaddy:
            return [
                guide[0].replacing(":8000 {", with: ":8000 {" + caddy).replacing("duration 5s", with: "duration 500ms")
            ]
        case .traefik:
            let routes: String = guide[1].replacing("[own-fields", with: "[site-fields, site-pages, own-fields")
                .replacing("\n  routers:", with: "\n  routers:" + traefikRouter)
                .replacing("\n  middlewares:", with: "\n  middlewares:" + traefikMiddlewares)
            return [guide[0], routes]
        case .envoy, .lenientEnvoy: return [guide[0].replacing(#/ +route_config:/#, with: envoy)]
        }
    }
}
