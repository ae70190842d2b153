import Foundation
import TestSupport

/// A real reverse proxy with the configuration of its guide. Only addresses, the token and timeouts are changed.
final class ReverseProxy: CustomStringConvertible {
    enum Kind: String, CaseIterable {
        case nginx, caddy, traefik, envoy
        /// Envoy with `failure_mode_allow: true`, where any error would let a visitor pass.
        case lenientEnvoy
    }

    let kind: Kind
    private let port: Int
    private let folder: TemporaryFolder
    private let process: ChildProcess

    /// Starts the proxy. It asks three nodes at these HTTP ports, and passes requests on to the port `app`.
    init(_ kind: Kind, nodes: [Int], token: String, app: Int) throws {
        let (folder, ports) = (try TemporaryFolder(), try FreePorts.take(2))
        (self.kind, self.folder, port) = (kind, folder, ports[0])
        let moved = [8000: port, 8090: ports[1], 3000: app, 8081: nodes[0], 8082: nodes[1], 8083: nodes[2]]
        let blocks = try ReverseProxy.blocks(of: kind).map { block in
            block.replacing(#/(listen |address: :)8000/#) { $0.1.replacing(" :", with: " ") + "127.0.0.1:8000" }
                .replacing("0.0.0.0", with: "127.0.0.1")
                .replacing(#/[0-9]{4}/#) { match in moved[Int(match.0)!].map(String.init) ?? String(match.0) }
                .replacing(#/([Tt]imeout:? |max_interval: )[1-5]s/#) { $0.1 + "20s" }
                .replacing("TOKEN", with: token)
        }
        let command = try ReverseProxy.prepare(kind, blocks, in: folder)
        process = try ChildProcess(
            "/usr/bin/env", ["-C", folder.path, Tool.path(command[0])] + command.dropFirst(),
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
        let name = [.envoy, .lenientEnvoy].contains(kind) ? "envoy-ext-authz" : kind.rawValue
        let parts = try Repository.text(of: "docs/guides/\(name).md").components(separatedBy: "```")
        return stride(from: 1, to: parts.count, by: 2).map { String(parts[$0].drop { $0 != "\n" }) }
    }

    /// Writes files that keep the proxy in the foreground, in its folder and on loopback. Returns its command.
    private static func prepare(_ kind: Kind, _ blocks: [String], in folder: TemporaryFolder) throws -> [String] {
        switch kind {
        case .nginx:
            let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map { "\($0)_temp_path \($0);" }.joined()
            let main = "daemon off; master_process off; pid pid; error_log stderr; events {}"
            let file = try folder.write("nginx.conf", "\(main) http { access_log off; \(paths) \(blocks[0]) }")
            return ["nginx", "-p", folder.path, "-c", file]
        case .caddy:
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
