import Testing

/// The folders of `Sources` say what a target may import (design, section 6).
@Suite struct ImportTests {
    /// For each group, the other groups that it may import.
    private static let below: [Substring: Set<Substring>] = [
        "Core": [],
        "Cluster": ["Core"],
        "Platform": ["Core"],
        "Client": ["Core", "Cluster", "Platform"],
        "Frontends": ["Core", "Cluster", "Platform"],
        "Server": ["Core", "Cluster", "Platform", "Frontends"],
    ]
    private static let deciding: Set<Substring> = ["Core", "Cluster"]
    private static let standardLibrary: Set<Substring> = ["Builtin", "Swift", "Synchronization"]

    private static let groups = Dictionary(SourceFile.ofProduct.map { ($0.target, $0.group) }) { first, _ in first }
    private static let imports = Dictionary(SourceFile.ofProduct.map { ($0.target, Set($0.imports)) }) { $0.union($1) }

    /// These targets, and all modules that they import directly or through others.
    private static func closure(of targets: Substring...) -> Set<Substring> {
        var (found, next): (Set<Substring>, [Substring]) = ([], targets)
        while let module = next.popLast() {
            if found.insert(module).inserted { next += imports[module] ?? [] }
        }
        return found
    }

    @Test func groupsImportOnlyThoseBelowThem() throws {
        #expect(Set(Self.groups.values) == Set(Self.below.keys))
        for (target, modules) in Self.imports {
            let own = try #require(Self.groups[target])
            for module in modules.subtracting(Self.standardLibrary) {
                guard let group = Self.groups[module] else {
                    #expect(!Self.deciding.contains(own), "\(target) decides, and imports \(module)")
                    continue
                }
                #expect(group == own || Self.below[own]?.contains(group) == true, "\(target) imports \(module)")
            }
        }
    }

    @Test func noFrontEndImportsAnother() {
        let frontEnds = Set(Self.groups.keys.filter { $0.hasSuffix("Frontend") })
        #expect(frontEnds.count == 3)
        for target in frontEnds { #expect(Self.closure(of: target).intersection(frontEnds) == [target]) }
    }

    @Test func theJudgeReachesNoTable() {
        let ours = Self.closure(of: "Judge").filter { Self.groups[$0] != nil }
        #expect(ours == ["Judge", "Operations", "LimiterCore", "Basics"])
    }

    /// A node is hurt only through `NodeOptions.hardware`, and only the nodes of `millrace dev` have that.
    @Test func faultsCannotReachANodeThatServes() {
        let folder: String = "Sources/Server/millrace/Run/"
        #expect(!Self.closure(of: "MillraceServer").contains("FaultFiles"))
        let setters: [SourceFile] = SourceFile.ofProduct.filter { $0.lines.contains { $0.has(".hardware =") } }
        #expect(setters.map(\.path) == [folder + "DevFaults/DevNode.swift"])
        for file in SourceFile.ofProduct where !file.path.hasPrefix(folder + "Dev") {
            let uses = ["FaultyCluster", "FaultyHardware", "FaultPlayer", "FaultBoard", "DevProcess"]
            #expect(!file.lines.contains { uses.contains(where: $0.has) }, "\(file.path) uses the faults of dev")
        }
    }

    private static let client = closure(of: "MillraceThrottled", "MillraceOutgoing", "MillraceHummingbird")

    @Test func anApplicationBuildsOnlyWhatTheClientNeeds() {
        let ours = Self.client.filter { Self.groups[$0] != nil && Self.groups[$0] != "Client" }
        let needed: Set<Substring> = [
            "Basics", "Discovery", "Holders", "LimiterCore", "Operations", "Slots", "SystemCalls", "SystemTime", "Wire",
        ]
        #expect(ours == needed)
        #expect(Self.client.isDisjoint(with: ["NIOSSL", "Crypto"]), "only MillraceTLS may bring TLS")
    }

    /// The files that `swift build` compiles, except for the module that has what differs between systems. The examples
    /// are applications, which cannot use that module.
    private static let portable: [SourceFile] = SourceFile.all.filter {
        ["Sources/", "Simulations/", "Tests/Support/"].contains(where: $0.path.hasPrefix)
            && !$0.path.hasPrefix("Sources/Platform/SystemCalls/")
    }

    /// The tests run on Linux with Glibc, where the compiler would not notice.
    @Test func onlySystemCallsImportsTheCLibrary() {
        let libraries: Set<Substring> = ["Darwin", "Glibc", "Musl"]
        #expect(Self.imports["SystemCalls"] == libraries)
        for file in Self.portable {
            #expect(libraries.isDisjoint(with: file.imports), "\(file.path) must import MillraceSystemCalls instead")
        }
    }

    /// Foundation exports the C library too, so a file can use these without importing it.
    @Test func onlySystemCallsUsesWhatDiffersOnAMac() {
        let differing: [String] = [
            "fsync(", "fdatasync(", "fallocate(", "SOCK_STREAM", "SOCK_DGRAM", "SOCK_CLOEXEC", "RLIMIT_", "RUSAGE_",
            ".st_ctim", ".st_mtim", "os(Linux)", "canImport(Glibc)",
        ]
        for file in Self.portable {
            for line in file.lines where differing.contains(where: line.has) {
                #expect(line.isComment, "\(file.path) must leave this to MillraceSystemCalls: \(line)")
            }
        }
    }

    @Test func decidingCodeReadsNoClockAndDrawsNoChance() {
        let forbidden = [
            "Date()", "ContinuousClock", "SuspendingClock", ".random(", "UUID()", "SystemRandomNumberGenerator",
            "Task {", " async ",
        ]
        for file in SourceFile.ofProduct where Self.deciding.contains(file.group) {
            for line in file.lines where forbidden.contains(where: line.has) {
                #expect(line.isComment, "\(file.path): \(line)")
            }
        }
    }
}
