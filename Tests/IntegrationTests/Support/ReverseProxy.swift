import Foundation
import TestSupport

/// A real reverse proxy with the configuration of its guide. Only addresses, the token and timeouts are changed.
final class ReverseProxy: CustomStringConvertible {
    enum Kind: String, CaseIterable {
        case nginx, ingressNginx, caddy, debianCaddy, traefik, envoy
        /// Envoy with `failure_mode_allow: true`, where any error would let a visitor pass.
        case lenientEnvoy
    }

    let kind: Kind
    private let port: Int
    private let folder: TemporaryFolder
    private let process: ChildProcess

    /// Starts a proxy that asks three nodes at these addresses, and passes requests on to the port `app`. With
    /// the file of an `authority`, it follows all recipes of the guide, of which TLS is one. Unless it
    /// `keepsTimeouts`, it waits long enough for a busy machine. If it `isInSite`, it has a ``ProxySite``'s settings.
    init(
        _ kind: Kind, nodes: [(host: String, port: Int)], token: String, app: Int, authority: String? = nil,
        keepsTimeouts: Bool = false, isInSite: Bool = false, rules: String = "web"
    ) throws {
        let (folder, ports) = (try TemporaryFolder(), try FreePorts.take(2))
        (self.kind, self.folder, port) = (kind, folder, ports[0])
        let moved = [
            8000: port, 8090: ports[1], 3000: app, 8081: nodes[0].port, 8082: nodes[1].port, 8083: nodes[2].port,
        ]
        var guide: [String] = try ReverseProxy.blocks(of: kind)
        if kind == .ingressNginx { guide = try IngressNginx.configuration(from: guide) }
        if isInSite { guide = ProxySite.around(guide, of: kind) }
        let blocks = (authority == nil ? guide : ReverseProxy.followRecipes(guide, of: kind)).map { block in
            block.replacing(#/(listen |address: :)8000/#) { $0.1.replacing(" :", with: " ") + "127.0.0.1:8000" }
                .replacing("0.0.0.0", with: "127.0.0.1")
                .replacing(#/127\.0\.0\.1((?::|, port_value: )808([123]))/#) { nodes[Int($0.2)! - 1].host + $0.1 }
                .replacing(#/[0-9]{4}/#) { match in moved[Int(match.0)!].map(String.init) ?? String(match.0) }
                .replacing(#/(/v1/[a-z-]+/|millrace_rule |vars rule )web/#) { $0.1 + rules }
                .replacing("TOKEN", with: token).replacing("/etc/millrace/authority.pem", with: authority ?? "")
        }
        let patient: [String] = blocks.map { block in
            block.replacing(#/([Tt]imeout:? |max_interval: )[1-5]s/#) { $0.1 + "20s" }
        }
        let command = try ReverseProxy.prepare(kind, keepsTimeouts ? blocks : patient, in: folder)
        process = try ChildProcess(
            "/usr/bin/env",
            ["-C", folder.path, kind == .debianCaddy ? "/usr/bin/caddy" : Tool.path(command[0])] + command.dropFirst(),
            environment: ["XDG_CONFIG_HOME": folder.path, "XDG_DATA_HOME": folder.path], output: folder.file("log"),
            errors: folder.file("log"))
    }

    var description: String { kind.rawValue }

    var log: String { String(Binary.text(of: folder.file("log")).suffix(3_000)) }

    /// Sends a request from a loopback address. `options` are those of curl.
    func ask(from visitor: String, _ path: String = "/", _ options: [String] = []) throws -> HTTPAnswer {
        let fixed = [
            "-si", "--noproxy", "*", "--path-as-is", "--interface", visitor, "http://127.0.0.1:\(port)\(path)",
        ]
        let result = try Binary.run(program: Tool.path("curl"), fixed + options, within: 60)
        let parts = result.output.components(separatedBy: "\r\n\r\n").drop { $0.hasPrefix("HTTP/1.1 100") }
        let lines = (parts.first ?? "").components(separatedBy: "\r\n")
        guard let status = lines[0].split(separator: " ").dropFirst().first.flatMap({ Int($0) }) else {
            throw HarnessError("\(self) did not answer: \(result.errors)\n\(log)")
        }
        let fields = lines.dropFirst().compactMap { $0.wholeMatch(of: #/([^:]+): *(.*)/#) }
        return HTTPAnswer(
            status: status, headers: Dictionary(fields.map { ($0.1.lowercased(), String($0.2)) }) { $1 },
            body: parts.dropFirst().joined())
    }

    /// The code blocks of the guide.
    private static func blocks(of kind: Kind) throws -> [String] {
        let name: String =
            switch kind {
            case .nginx, .caddy, .traefik: kind.rawValue
            case .ingressNginx: "ingress-nginx"
            case .debianCaddy: "caddy"
            case .envoy, .lenientEnvoy: "envoy-ext-authz"
            }
        let parts = try Repository.text(of: "docs/guides/\(name).md").components(separatedBy: "```")
        return stride(from: 1, to: parts.count, by: 2).map { String(parts[$0].drop { $0 != "\n" }) }
    }

    /// Puts the later blocks of a guide where its text says.
    private static func followRecipes(_ blocks: [String], of kind: Kind) -> [String] {
        var text: String = blocks[kind == .traefik ? 1 : 0]
        func add(_ numbers: Int..., after place: String) {
            text.replace(place, with: place + numbers.map { blocks[$0] }.joined())
        }
        switch kind {
        case .nginx:
            add(1, 2, 6, after: "listen 8000;")
            text.replace("proxy_pass http://millrace/v1/auth-request-once/$millrace_rule;", with: blocks[4] + blocks[5])
            text += blocks[3]
        case .ingressNginx: break
        case .caddy, .debianCaddy:
            add(1, 2, after: "vars rule web")
            add(3, after: "transport http {")
            add(4, after: ":8000 {")
            text.replace("# Move the contents of your own handle_errors here.", with: "respond page {err.status_code}")
            // The site's own authentication: one that refuses, and one that is down.
            text.replace(
                "request_header -X-Plan",
                with: "request_header -X-Plan\nerror /private 401\nforward_auth /account unix/none {\nuri /\n}")
            text.replace("lb_try_duration 5s", with: "lb_try_duration 500ms")
        case .traefik:
            text.replace("service: millrace", with: "service: lenient")
            add(2, after: "\n  routers:")
            add(3, 4, after: "\n  middlewares:")
            add(6, after: "\n  services:")
            text.replace("[own-fields", with: "[cors, own-fields")
            text.replace("http://127.0.0.1:808", with: "https://127.0.0.1:808")
            return [blocks[0] + "ping: {manualRouting: true}\n", text + blocks[5]]
        case .envoy, .lenientEnvoy: text += blocks[1]
        }
        return [text]
    }

    /// Writes files that keep the proxy in the foreground, in its folder and on loopback. Returns its command.
    private static func prepare(_ kind: Kind, _ blocks: [String], in folder: TemporaryFolder) throws -> [String] {
        switch kind {
        case .nginx, .ingressNginx:
            let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map { "\($0)_temp_path \($0);" }.joined()
            let main = "daemon off; master_process off; pid pid; error_log stderr; events {}"
            let own = "access_log off; add_header Strict-Transport-Security max-age=60 always;"
            // A request for /moved is limited there, and is then redirected internally to another limited location.
            let moved: String = """
                location = /moved { set $millrace_rule web; set $millrace_then @moved; try_files "" $millrace_next; }
                location @moved { try_files /none /; }
                """
            let site: String = blocks[0].replacing("location @app {", with: "\(moved) location @app {")
            let file = try folder.write("nginx.conf", "\(main) http { \(own) \(paths) \(site) }")
            return ["nginx", "-p", folder.path, "-c", file]
        case .caddy, .debianCaddy:
            let file = try folder.write("Caddyfile", "{\n\tadmin off\n\tdefault_bind 127.0.0.1\n}\n" + blocks[0])
            return ["caddy", "run", "--config", file]
        case .traefik:
            _ = try folder.write("routes.yaml", blocks[1])
            let file = try folder.write("traefik.yaml", blocks[0] + "global: {checkNewVersion: false}\n")
            return ["traefik", "--configFile", file]
        case .envoy, .lenientEnvoy:
            let mode = "failure_mode_allow: \(kind == .lenientEnvoy)"
            let file = try folder.write("envoy.yaml", blocks[0].replacing("failure_mode_allow: false", with: mode))
            return ["envoy", "--config-path", file, "--concurrency", "1", "--disable-hot-restart"]
        }
    }
}
