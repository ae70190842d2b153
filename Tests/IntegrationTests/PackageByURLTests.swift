import Foundation
import TestSupport
import Testing

/// Adds the last commit of this repository to another package, with the lines of docs/guides/client.md.
@Suite(.inRealTime) struct PackageByURLTests {
    @discardableResult
    private func run(_ command: String...) throws -> String {
        let result = try Binary.run(program: "/usr/bin/env", command, within: 3_600)
        try #require(result.code == 0, "\(command): \(result.output.suffix(2_000))\(result.errors.suffix(2_000))")
        return result.output
    }

    @Test("An application resolves only what the client needs, whatever its own modules are called", .long)
    func resolvedPackages() throws {
        let folder = try TemporaryFolder()
        let (repository, app) = (folder.file("millrace.git"), folder.file("app"))
        try run("git", "init", "--quiet", "--bare", repository)
        try run("git", "-C", repository, "fetch", Repository.root.path, "HEAD:refs/heads/main", "HEAD:refs/tags/0.2.0")
        let own = ["Accounts", "AdminAPI", "Basics", "Slots", "TestSupport", "simulate"]
        for target in ["App", "Store"] + own {
            try FileManager.default.createDirectory(
                atPath: "\(app)/Sources/\(target)", withIntermediateDirectories: true)
        }
        _ = try folder.write("app/Sources/App/main.swift", "import MillraceClient")
        _ = try folder.write("app/Sources/Store/main.swift", "import Raft")
        for name in own { _ = try folder.write("app/Sources/\(name)/Code.swift", "") }

        let guide = try Repository.text(of: "docs/guides/client.md")
        let lines = try #require(guide.firstMatch(of: #/(?m)^platforms: .*\ndependencies: .*\ntargets: .*/#)).0
        let store = #".executableTarget(name: "Store", dependencies: [.product(name: "Raft", package: "millrace")]), "#
        let others = store + own.map { #".target(name: "\#($0)"), "# }.joined()
        for requirement in [#"branch: "main""#, #"from: "0.2.0""#] {
            let arguments = String(lines).replacing(
                "https://git.example.com/millrace.git", with: "file://\(repository)"
            )
            .replacing(#"branch: "main""#, with: requirement).replacing("targets: [", with: "targets: [\(others)")
            _ = try folder.write(
                "app/Package.swift",
                """
                // swift-tools-version: 6.2
                import PackageDescription
                let package = Package(name: "app", \(arguments))
                """)
            try run("swift", "package", "--package-path", app, "resolve")
            let resolved = Binary.text(of: "\(app)/Package.resolved").matches(of: #/"identity" : "(.*)"/#)
            // Older versions of the tracing package need the last one.
            #expect(
                Set(resolved.map { String($0.1) }).subtracting(["swift-service-context"]) == [
                    "millrace", "swift-async-algorithms", "swift-atomics", "swift-collections",
                    "swift-distributed-tracing", "swift-http-types", "swift-log", "swift-metrics", "swift-nio",
                    "swift-service-lifecycle", "swift-system",
                ])
        }
        // SwiftPM plans the whole build, and refuses unsafe flags. `SeparatePackageTests` compiles the client itself.
        try run("swift", "build", "--package-path", app, "--product", "Store", "-debug-info-format", "none")

        let manifest: String = Binary.text(of: "\(app)/Package.swift")
        _ = try folder.write(
            "app/Package.swift",
            manifest.replacing("traits: []", with: #"traits: ["TLS"]"#).replacing("MillraceClient", with: "MillraceTLS")
        )
        try run("swift", "package", "--package-path", app, "update")
        let resolved: String = Binary.text(of: "\(app)/Package.resolved")
        #expect(resolved.contains("swift-nio-ssl") && !resolved.contains("swift-crypto"))
    }
}
