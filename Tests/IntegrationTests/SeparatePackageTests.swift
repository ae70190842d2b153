import Foundation
import TestSupport
import Testing

/// Builds a separate package that depends on this one. It is the result of the client's tutorial.
@Suite(.inRealTime) struct SeparatePackageTests {
    private static let root = Repository.root
    private static let steps = root.appending(path: "Sources/Client/MillraceClient/MillraceClient.docc/Resources")

    /// Builds the last step as a program, and the earlier ones as modules beside it.
    ///
    /// What was built stays in `.build/separate-package`. The first run compiles the client and its dependencies, which
    /// takes about 140 seconds of processor time. Later runs compile only what has changed.
    @Test(
        .long)
    func theTutorialBuildsInAPackageOfItsOwn() throws {
        let files = FileManager.default
        let package = files.temporaryDirectory.appending(path: "millrace-separate-\(UUID())")
        defer { try? files.removeItem(at: package) }
        func write(_ text: String, to path: String) throws {
            let file = package.appending(path: path)
            try files.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try text.write(to: file, atomically: true, encoding: .utf8)
        }

        let names = try files.contentsOfDirectory(atPath: Self.steps.path).filter {
            $0.wholeMatch(of: /Worker-\d+\.swift/) != nil
        }
        .sorted()
        #expect(names.count >= 4)
        var modules = ""
        for (i, name) in names.enumerated() {
            let text = try String(contentsOf: Self.steps.appending(path: name), encoding: .utf8)
            guard i < names.count - 1 else {
                try write(text, to: "Sources/Worker/Worker.swift")
                break
            }
            try write(text, to: "Sources/Step\(i + 1)/Worker.swift")
            // A module with a single file could not have an entry point.
            try write("", to: "Sources/Step\(i + 1)/Nothing.swift")
            modules += """
                .target(name: "Step\(i + 1)", dependencies: [
                    .product(name: "Logging", package: "swift-log"), .product(name: "MillraceClient", package: "millrace"),
                    .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                ]),

                """
        }
        let manifest = try String(contentsOf: Self.steps.appending(path: "Worker-Package.swift"), encoding: .utf8)
            .replacing("\"../millrace\"", with: "\"\(Self.root.path)\"")
            .replacing("targets: [", with: "targets: [\n\(modules)")
        try write(manifest, to: "Package.swift")
        // The versions that this package has resolved are in the package manager's cache.
        try? files.copyItem(
            at: Self.root.appending(path: "Package.resolved"), to: package.appending(path: "Package.resolved"))

        let command = [
            "swift", "build", "--skip-update", "--disable-index-store", "-debug-info-format", "none",
            "--package-path", package.path, "--scratch-path",
            Self.root.appending(path: ".build/separate-package").path,
        ]
        let result = try Binary.run(program: "/usr/bin/env", command, within: 3_600)
        #expect(result.code == 0, "\(result.output.suffix(4_000))\(result.errors.suffix(4_000))")
    }
}
