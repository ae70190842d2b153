import Foundation
import TestSupport
import Testing

/// Three nodes with TLS and tokens, set up by the commands in `docs/operating/security.md`, but on loopback.
final class SecuredCluster {
    let nodes: [(host: String, port: Int)]
    /// It has the scope `decide`.
    private(set) var token: String = ""
    private let folder: TemporaryFolder
    private var processes: [ChildProcess] = []

    var authority: String { folder.file("authority.pem") }

    init(rules: String) throws {
        let ports: [Int] = try FreePorts.take(2)
        (folder, nodes) = (try TemporaryFolder(), (1...3).map { ("127.0.0.\($0)", ports[1]) })
        let steps: [String] = try Repository.text(of: "docs/operating/security.md").matches(of: #/(?s)```sh\n(.*?)```/#)
            .map {
                String($0.1).replacing("10.0.0.", with: "127.0.0.").replacing(":7100", with: ":\(ports[0])").replacing(
                    ":8080", with: ":\(ports[1])")
            }
        // Python 3.13 checks as strictly.
        let made: Binary.Result = try run(steps[0] + "openssl verify -x509_strict -CAfile authority.pem node-1.pem")
        let tokens: [String] = made.errors.matches(of: #/millrace-token-[\w-]+/#).map { String($0.0) }
        try #require(made.code == 0 && tokens.count == 2, "\(made)")
        token = tokens[1]
        let log: String = try folder.write("log", "")
        for n in 1...3 {
            processes.append(
                try ChildProcess("/bin/bash", arguments("n=\(n); exec " + steps[1]), output: log, errors: log))
        }
        let ready: String = nodes.map { "curl -f --cacert authority.pem https://\($0.host):\($0.port)/readyz\n" }
            .joined()
        let isReady: Bool = try eventually(within: 60, every: 0.2) { try run(ready).code == 0 }
        try #require(isReady, "\(Binary.text(of: log))")
        _ = try folder.write("web.yaml", rules)
        let asked: Binary.Result = try run("ADMIN=\(tokens[0]) WEB=\(token)\n" + steps[2])
        try #require(asked.output.contains(#""allowed":true"#), "\(asked)")
    }

    deinit { stop() }

    func stop() {
        for process in processes { process.destroy() }
        processes = []
    }

    private func run(_ script: String) throws -> Binary.Result {
        try Binary.run(program: "/bin/bash", arguments(script))
    }

    private func arguments(_ script: String) throws -> [String] {
        let programs: String = URL(filePath: try Binary.path()).deletingLastPathComponent().path
        return ["-ec", #"cd "$0"; export PATH="$1:$PATH" no_proxy='*'; "# + script, folder.path, programs]
    }
}
