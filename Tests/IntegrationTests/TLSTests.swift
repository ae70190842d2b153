import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// `millrace dev --tls`, with other programs as clients.
    @Suite(.timeLimit(.minutes(3)))
    struct TLSTests {
        @Test("All ports of a trial cluster speak TLS, and only with those who know who made the certificate")
        func trial() throws {
            let folder = try TemporaryFolder()
            let (output, errors) = (folder.file("output"), folder.file("errors"))
            let offset = try FreePorts.takeOffset(for: Binary.devPorts)
            let dev = try ChildProcess(
                Binary.path(), ["dev", "--tls", "--port-offset", "\(offset)"], output: output, errors: errors)
            defer { dev.destroy() }
            let isUp = eventually(within: 60) { Binary.text(of: output).contains("Millrace is up") }
            #expect(isUp, "\(Binary.text(of: errors))")
            let authority = try #require(Binary.text(of: output).firstMatch(of: /--cacert (\S+)/)?.1)
            let http = "127.0.0.1:\(8_081 + offset)"

            let status = try Binary.run(
                program: "/usr/bin/env",
                ["MILLRACE_TLS_CA=\(authority)", Binary.path(), "status", "--http", "https://\(http)"])
            #expect(status.code == 0 && status.output.contains("leader"), "\(status)")
            let stranger = try Binary.run("status", "--http", "https://\(http)")
            #expect(stranger.code == 1 && stranger.errors.contains("set MILLRACE_TLS_CA"), "\(stranger)")
            let plain = try Binary.run("status", "--http", http)
            #expect(plain.code == 1 && plain.errors.contains("write https://\(http)"), "\(plain)")

            let metrics = try Binary.run(
                program: Tool.path("curl"), ["-s", "--cacert", String(authority), "https://\(http)/metrics"])
            let expiry = metrics.output.firstMatch(of: /\nmillrace_certificate_expiry_timestamp_seconds (\d+)\n/)
            #expect(expiry.flatMap { Double($0.1) } ?? 0 > Date().timeIntervalSince1970, "\(metrics)")
            dev.send(SIGHUP)

            let program = try Tool.path("redis-cli")
            let words = ["-p", "\(6_381 + offset)", "CL.THROTTLE", "user:1", "15", "30", "60"]
            let first = try Binary.run(program: program, ["--tls", "--cacert", String(authority)] + words)
            #expect(first.output.hasPrefix("0\n16\n"), "\(first)")
            let python = try Tool.path("python3")
            let script = """
                import sys, grpc
                from grpc_health.v1 import health_pb2, health_pb2_grpc
                credentials = grpc.ssl_channel_credentials(open(sys.argv[2], "rb").read())
                stub = health_pb2_grpc.HealthStub(grpc.secure_channel(sys.argv[1], credentials))
                print(stub.Check(health_pb2.HealthCheckRequest(), timeout=20).status)
                """
            let health = try Binary.run(
                program: python, ["-c", script, "127.0.0.1:\(9_081 + offset)", String(authority)])
            #expect(health.output == "1\n", "\(health)")
            dev.send(SIGTERM)
            #expect(dev.wait(upTo: 20) == .exited(0))
            #expect(!FileManager.default.fileExists(atPath: String(authority)), "the certificates are gone")
        }
    }
}
