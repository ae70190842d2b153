import Foundation
import TestSupport

/// A real Prometheus server with the configuration and the alerts of `docs/deploy`. It works many times faster than
/// there, so that a test does not take minutes.
final class Prometheus {
    private static let deploy = Repository.file("docs/deploy")

    static func text(of file: String) throws -> String {
        try String(contentsOf: deploy.appendingPathComponent(file), encoding: .utf8)
    }

    private let process: ChildProcess
    private let log: String
    private let port: Int

    /// Starts a server that scrapes these nodes. `token` lets it read their metrics.
    init(scraping nodes: [ClusterHarness.Node], token: String, in folder: TemporaryFolder) throws {
        let targets = nodes.map { "\"\($0.host):\($0.httpPort)\"" }.joined(separator: ", ")
        let configuration = try Prometheus.replace(
            in: Prometheus.text(of: "prometheus.yml"),
            [
                (#/_interval: 15s/#, "_interval: 500ms"), (#/targets: .*/#, "targets: [\(targets)]"),
                (#/credentials_file: [^}]*/#, "credentials_file: \(try folder.write("prometheus-token", token))"),
            ])
        let alerts = try Prometheus.replace(
            in: Prometheus.text(of: "alerts.yaml"), [(#/for: \d+[ms]/#, "for: 0s"), (#/\[\d+m\]/#, "[5s]")])
        _ = try folder.write("alerts.yaml", alerts)
        port = try FreePorts.take(1)[0]
        log = folder.file("prometheus-log")
        process = try ChildProcess(
            Tool.path("prometheus"),
            [
                "--config.file=\(try folder.write("prometheus.yml", configuration))",
                "--storage.tsdb.path=\(folder.file("prometheus"))", "--web.listen-address=127.0.0.1:\(port)",
            ], output: log, errors: log)
    }

    /// Replaces every match of each pattern. A pattern without any is an error, since the test would wait for minutes.
    private static func replace(in text: String, _ changes: [(Regex<Substring>, String)]) throws -> String {
        try changes.reduce(text) { text, change in
            guard text.contains(change.0) else { throw HarnessError("there is nothing to replace with \(change.1)") }
            return text.replacing(change.0, with: change.1)
        }
    }

    var logText: String { Binary.text(of: log) }

    func stop() { process.destroy() }

    /// The `data` of an answer of Prometheus' API. Throws if Prometheus refuses the call.
    private func get(_ path: String) throws -> [String: Any] {
        // With HTTP/1.0, the answer is not cut into chunks.
        let answer = try HTTPCall.raw(Array("GET /api/v1/\(path) HTTP/1.0\r\n\r\n".utf8), port: port)
        guard answer.json["status"] as? String == "success", let data = answer.json["data"] as? [String: Any] else {
            throw HarnessError("\(path): \(answer.body)")
        }
        return data
    }

    /// The number of series that a query finds now.
    func series(of query: String) throws -> Int {
        let escaped = query.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? ""
        return (try get("query?query=" + escaped)["result"] as? [Any])?.count ?? 0
    }

    /// The nodes that Prometheus can scrape now.
    func upTargets() throws -> Int {
        let targets = try get("targets?state=active")["activeTargets"] as? [[String: Any]] ?? []
        return targets.count { $0["health"] as? String == "up" }
    }

    /// Each alert with what is wrong with it: "ok" if Prometheus could evaluate it, and "unknown" before it has.
    func alertHealth() throws -> [String: String] {
        let groups = try get("rules?type=alert")["groups"] as? [[String: Any]] ?? []
        let rules = groups.flatMap { $0["rules"] as? [[String: Any]] ?? [] }
        return Dictionary(
            rules.map { rule in
                let health = rule["health"] as? String ?? ""
                return (rule["name"] as? String ?? "", health == "err" ? "\(rule["lastError"] ?? "")" : health)
            }, uniquingKeysWith: { $1 })
    }

    /// The names of the alerts that fire now.
    func firing() throws -> Set<String> {
        let alerts = try get("alerts")["alerts"] as? [[String: Any]] ?? []
        return Set(
            alerts.compactMap { alert in
                alert["state"] as? String == "firing"
                    ? (alert["labels"] as? [String: Any])?["alertname"] as? String : nil
            })
    }
}
