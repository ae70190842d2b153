import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// A node with the settings of the package or of Compose, of which only the paths and addresses are changed.
    @Suite(.timeLimit(.minutes(3)))
    struct ShippedSettingsTests {
        @Test(arguments: ["millrace.yaml", "compose.yaml"])
        func everyCallerNeedsAToken(file: String) throws {
            let (folder, ports) = (try TemporaryFolder(), try FreePorts.take(4))
            let admin = try TokenTests.newToken("admin", "admin")
            _ = try folder.write("tokens", admin.line)
            _ = try folder.write("secret", Binary.run("secret", "new").output)
            let moved = ["8080": ports[0], "7100": ports[1], "6380": ports[2], "7200": ports[3]]
            let text: String = try Repository.text(of: "docs/deploy/" + file)
                .replacing(#/:(8080|7100|6380|7200)/#) { ":\(moved[String($0.1)]!)" }
                .replacing(#/10\.0\.0\.|node-/#, with: "127.0.0.").replacing("0.0.0.0", with: "127.0.0.1")
                .replacing(#/ (\/data|\/var\/lib\/millrace)/#, with: " " + folder.file("data"))
                .replacing(#/\/etc\/millrace|\/run\/secrets/#, with: folder.path)
            let variables = text.matches(of: #/\n  (MILLRACE_\w+): "?([^"\n]+)/#).map { (String($0.1), String($0.2)) }
            let arguments: [String] = variables.isEmpty ? ["--config", try folder.write(file, text)] : ["--node", "1"]
            let log: String = folder.file("log")
            let node = try ChildProcess(
                Binary.path(), ["serve"] + arguments, environment: Dictionary(uniqueKeysWithValues: variables),
                output: log, errors: log)
            defer { node.destroy() }
            func status(_ path: String, _ headers: [String: String] = [:]) throws -> Int {
                try HTTPCall.send("GET " + path, port: ports[0], headers: headers).status
            }
            try #require(eventually(within: 60) { (try? status("/healthz")) != nil }, "\(Binary.text(of: log))")
            #expect(try status("/metrics") == 401 && status("/v1/backup") == 401)
            #expect(try status("/metrics", ["Authorization": "Bearer " + admin.secret]) == 200)
        }
    }
}
