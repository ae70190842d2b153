import Foundation
import Testing

/// Checks the rings of docs/decisions/0001-package.md.
@Suite struct RingTests {
    static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    static let rings: [[String]] = [
        ["Basics", "Descriptors", "LimiterCore", "Raft", "Slots"],
        ["ClusterState", "Holders", "NodeRuntime", "Observations", "Owners", "Quotas", "RESP"],
        [
            "AccessTokens", "CResolver", "Discovery", "FrontendBudget", "GRPCFrontend", "GRPCMessages", "HTTPFrontend",
            "MillraceClient",
            "MillraceHummingbird",
            "MillraceOutgoing",
            "MillraceThrottled",
            "NodeTLS", "PeerSecurity", "PeerTransport", "RESPFrontend", "RuleFiles",
            "SystemTime", "ThrowawayCertificates",
            "WriteAheadLog",
        ],
        [
            "CTableWalk", "ClusterTerminal", "CommandLineSupport", "MillraceServer", "Recordings", "TerminalOutput",
            "millrace",
            "millrace-lab",
        ],
    ]

    /// Modules that come with the toolchain.
    static let standardLibrary: Set<String> = ["Builtin", "Swift", "Synchronization"]

    static func ring(of module: String) -> Int? { rings.firstIndex { $0.contains(module) } }

    /// The modules that the sources of a target import, with the file.
    static func imports(of target: String) throws -> [(module: String, file: String)] {
        let folder = root.appending(path: "Sources/\(target)")
        let files = try FileManager.default.subpathsOfDirectory(atPath: folder.path).filter { $0.hasSuffix(".swift") }
        var found: [(String, String)] = []
        for file in files.sorted() {
            let text = try String(contentsOf: folder.appending(path: file), encoding: .utf8)
            for line in text.split(separator: "\n") {
                let words = line.split(separator: " ")
                guard let at = words.firstIndex(of: "import"), at <= 2, at + 1 < words.count,
                    words[..<at].allSatisfy({
                        ["public", "package", "internal", "private", "@preconcurrency", "@_exported"].contains($0)
                    })
                else { continue }
                found.append((String(words[at + 1].split(separator: ".")[0]), "\(target)/\(file)"))
            }
        }
        return found
    }

    @Test func everyTargetHasARing() throws {
        let folders = try FileManager.default.contentsOfDirectory(atPath: Self.root.appending(path: "Sources").path)
        for folder in folders.sorted() where !folder.hasPrefix(".") {
            #expect(Self.ring(of: folder) != nil, "Sources/\(folder) is in no ring: add it to RingTests.rings")
        }
    }

    @Test(arguments: rings.joined().sorted())
    func importsPointInwards(target: String) throws {
        guard FileManager.default.fileExists(atPath: Self.root.appending(path: "Sources/\(target)").path) else {
            return
        }
        let own = try #require(Self.ring(of: target))
        for (module, file) in try Self.imports(of: target) {
            if Self.standardLibrary.contains(module) { continue }
            if let ring = Self.ring(of: module) {
                #expect(ring <= own, "\(file) in ring \(own) imports \(module) of ring \(ring)")
            } else if own <= 1 {
                Issue.record("\(file) in ring \(own) imports \(module), which is not the standard library")
            }
        }
    }

    /// The targets of ours that `Package.swift` names as dependencies of a library.
    static func dependencies(of library: String) throws -> [String] {
        let manifest = try String(contentsOf: root.appending(path: "Package.swift"), encoding: .utf8)
        let declaration = try Regex(
            "(?:library\\(|target\\(name: )\\s*\"\(library)\"(?:,\\s*\\[([^\\]]*)\\])?",
            as: (Substring, Substring?).self)
        let found = try #require(manifest.firstMatch(of: declaration), "Package.swift has no library \(library)")
        return (found.1 ?? "").matches(of: /"(\w+)"/).map { String($0.1) }
    }

    /// An application that embeds the client should not have to compile the cluster.
    /// The targets of this package that an application builds when it embeds the client.
    private static func targetsOfClient() throws -> Set<String> {
        var needed: Set<String> = []
        var next = ["MillraceClient"]
        while let target = next.popLast() {
            guard Self.ring(of: target) != nil, needed.insert(target).inserted else { continue }
            next += try Self.imports(of: target).map(\.module) + Self.dependencies(of: target)
        }
        return needed
    }

    /// The tests run on Linux, where the compiler would not notice.
    @Test func clientImportsGlibcOnlyBesideDarwin() throws {
        let targets = try Self.targetsOfClient().union(["MillraceThrottled", "MillraceOutgoing", "MillraceHummingbird"])
        let files = try DesignPageTests.sources().filter { file in
            targets.contains { file.path.hasPrefix("Sources/\($0)/") } && file.text.contains("import Glibc")
        }
        #expect(!files.isEmpty)
        for (path, text) in files where !text.contains("import Darwin") {
            Issue.record("\(path) imports Glibc, and has no alternative for macOS")
        }
    }

    @Test func clientNeedsNeitherRaftNorTheServer() throws {
        let needed = try Self.targetsOfClient()
        let others: Set<String> = ["ClusterState", "MillraceServer", "NodeRuntime", "Owners", "Raft", "WriteAheadLog"]
        #expect(needed.contains("LimiterCore"))
        #expect(needed.isDisjoint(with: others), "MillraceClient needs \(needed.intersection(others).sorted())")
    }

    @Test func topLevelIsFixed() throws {
        let allowed: Set<String> = ["Package.swift", "Sources", "Tests", "Simulations", "docs", "README.md", "LICENSE"]
        for entry in try FileManager.default.contentsOfDirectory(atPath: Self.root.path)
        where !entry.hasPrefix(".") && entry != "Package.resolved" {
            #expect(allowed.contains(entry), "\(entry) does not belong at the top level")
        }
    }

    /// The formatter wraps code, and leaves comments alone.
    @Test func commentsFitTheFormattersWidth() throws {
        for folder in ["Sources", "Simulations", "Tests"] {
            let root = Self.root.appending(path: folder)
            for file in try FileManager.default.subpathsOfDirectory(atPath: root.path) where file.hasSuffix(".swift") {
                let text = try String(contentsOf: root.appending(path: file), encoding: .utf8)
                for (number, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated()
                where line.count > 120 && line.trimmingPrefix(while: { $0 == " " }).hasPrefix("//") {
                    Issue.record("\(folder)/\(file):\(number + 1) has a comment of \(line.count) characters")
                }
            }
        }
    }

    /// Rings 0 and 1 take time and chance as arguments.
    @Test func decidingCodeReadsNoClockAndDrawsNoChance() throws {
        let forbidden = [
            "Date()", "ContinuousClock", "SuspendingClock", ".random(", "UUID()", "SystemRandomNumberGenerator",
            "Task {", " async ",
        ]
        for target in Self.rings[0] + Self.rings[1] {
            let folder = Self.root.appending(path: "Sources/\(target)")
            for file in try FileManager.default.subpathsOfDirectory(atPath: folder.path) where file.hasSuffix(".swift")
            {
                let text = try String(contentsOf: folder.appending(path: file), encoding: .utf8)
                for line in text.split(separator: "\n") where !line.trimmingPrefix(while: { $0 == " " }).hasPrefix("//")
                {
                    for word in forbidden where line.contains(word) {
                        Issue.record("\(target)/\(file) contains '\(word)': \(line)")
                    }
                }
            }
        }
    }
}
