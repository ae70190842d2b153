// swift-tools-version: 6.2
import PackageDescription

// docs/internals/design.md, section 6, lists the groups of targets, and docs/decisions/0002-dependencies.md the
// dependencies.
//
// SwiftPM wants the names of modules to be unique over all packages of an application. So a module's name is that of
// its folder with a prefix: Sources/Core/Accounts is MillraceAccounts. Only Raft and WriteAheadLog have none, since
// they are products for programs that need a replicated log and no limiter.
//
// Targets follow use. A service that embeds the client builds neither Raft, the state machine nor Owners, and a
// server contains no measurements or studies. The traits Server, Hummingbird and TLS guard the dependencies that the
// client does not need. Server includes the others', and is on by default, so that `swift build` works in a clone.
//
// No package may have two traits on. SwiftPM passes them to the compiler in the order of a hash table, so any build
// could look like one with new flags, and compile everything again. `.ci/run` checks that.
//
// ExistentialAny shows where values are boxed. MemberImportVisibility and InternalImportsByDefault make imports mean
// what they say, which ImportTests relies on. Warnings are errors only with MILLRACE_STRICT, so that a newer compiler
// does not break anybody's build. Basics enables BuiltinModule because the standard library has no prefetch.

let settings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    ] + (Context.environment["MILLRACE_STRICT"] == nil ? [] : [.treatAllWarnings(as: .error)])

/// The tests spend most of their time in the code that decides. With MILLRACE_OPTIMISED_CORE, a debug build optimises
/// that code and keeps all its checks. That pays for a whole run of CI, and not for a first look or while you edit.
func optimisation(of path: String) -> [SwiftSetting] {
    let decides: Bool = path.hasPrefix("Sources/Core/") || path.hasPrefix("Sources/Cluster/")
    guard decides, Context.environment["MILLRACE_OPTIMISED_CORE"] != nil else { return [] }
    return [.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug))]
}

typealias Dependency = Target.Dependency

/// A product of another package. An application that disables all of `traits` does not need it.
func product(_ name: String, of package: String, for traits: String...) -> Dependency {
    .product(name: name, package: package, condition: traits.isEmpty ? nil : .when(traits: Set(traits)))
}

let heap = product("HeapModule", of: "swift-collections")
let httpTypes = product("HTTPTypes", of: "swift-http-types")
let inMemoryTracing = product("InMemoryTracing", of: "swift-distributed-tracing")
let lifecycle = product("ServiceLifecycle", of: "swift-service-lifecycle")
let logging = product("Logging", of: "swift-log")
let metrics = product("Metrics", of: "swift-metrics")
let nioCore = product("NIOCore", of: "swift-nio")
let nioEmbedded = product("NIOEmbedded", of: "swift-nio")
let nioHTTP1 = product("NIOHTTP1", of: "swift-nio")
let nioPosix = product("NIOPosix", of: "swift-nio")
let tracing = product("Tracing", of: "swift-distributed-tracing")
let unixSignals = product("UnixSignals", of: "swift-service-lifecycle")

let hummingbird = product("Hummingbird", of: "hummingbird", for: "Hummingbird", "Server")
let nioSSL = product("NIOSSL", of: "swift-nio-ssl", for: "TLS", "Server")

let argumentParser = product("ArgumentParser", of: "swift-argument-parser", for: "Server")
let asn1 = product("SwiftASN1", of: "swift-asn1", for: "Server")
let crypto = product("Crypto", of: "swift-crypto", for: "Server")
let cryptoExtras = product("_CryptoExtras", of: "swift-crypto", for: "Server")
let histogram = product("Histogram", of: "hdrhistogram-swift", for: "Server")
let hummingbirdCore = product("HummingbirdCore", of: "hummingbird", for: "Server")
let nioHPACK = product("NIOHPACK", of: "swift-nio-http2", for: "Server")
let nioHTTP2 = product("NIOHTTP2", of: "swift-nio-http2", for: "Server")
let nioHTTPTypes = product("NIOHTTPTypes", of: "swift-nio-extras", for: "Server")
let protobuf = product("SwiftProtobuf", of: "swift-protobuf", for: "Server")
let x509 = product("X509", of: "swift-certificates", for: "Server")
let yams = product("Yams", of: "Yams", for: "Server")

// A target may also import what its dependencies depend on.

/// A target is named after its folder. SwiftPM wants names to be unique over all packages of an application, so those
/// that a product reaches get a prefix: the folder `Accounts` is the module `MillraceAccounts`.
func name(of path: String) -> String {
    let folder = String(path.split(separator: "/").last!)
    let isInProduct: Bool = path.hasPrefix("Sources/") || path.hasPrefix("Simulations/")
    guard isInProduct, !folder.lowercased().hasPrefix("millrace"), !["Raft", "WriteAheadLog"].contains(folder) else {
        return folder
    }
    return (folder.first!.isUppercase ? "Millrace" : "millrace-") + folder
}

func library(_ path: String, _ dependencies: Dependency..., exclude: [String] = []) -> Target {
    .target(
        name: name(of: path), dependencies: dependencies, path: path, exclude: exclude,
        swiftSettings: settings + optimisation(of: path))
}

func program(_ path: String, _ dependencies: Dependency..., exclude: [String] = []) -> Target {
    .executableTarget(
        name: name(of: path), dependencies: dependencies, path: path, exclude: exclude, swiftSettings: settings)
}

func tests(_ path: String, _ dependencies: Dependency..., exclude: [String] = []) -> Target {
    .testTarget(
        name: name(of: path), dependencies: dependencies + ["TestSupport"], path: "Tests/\(path)", exclude: exclude,
        swiftSettings: settings)
}

let sources: [Target] = [
    // The standard library has no function for a prefetch.
    .target(
        name: "MillraceBasics", path: "Sources/Core/Basics",
        swiftSettings: settings + optimisation(of: "Sources/Core/Basics") + [
            .enableExperimentalFeature("BuiltinModule")
        ]),
    library("Sources/Core/LimiterCore", "MillraceBasics"),
    library("Sources/Core/Operations", "MillraceLimiterCore"),
    // The judge works on values, so it must not depend on the tables.
    library("Sources/Core/Judge", "MillraceOperations"),
    library("Sources/Core/Tables", "MillraceLimiterCore"),
    library("Sources/Core/PlainKeys", "MillraceJudge", "MillraceTables"),
    library("Sources/Core/Accounts", "MillracePlainKeys"),
    library("Sources/Core/Raft", "MillraceBasics"),
    library("Sources/Core/Slots", "MillraceLimiterCore"),

    library("Sources/Cluster/Descriptors", "MillraceLimiterCore"),
    library("Sources/Cluster/ClusterState", "MillraceAccounts", "MillraceDescriptors", "Raft", "MillraceSlots"),
    library("Sources/Cluster/Holders", "MillraceOperations", "MillraceSlots"),
    library("Sources/Cluster/Owners", "MillraceClusterState", "MillraceHolders"),
    library("Sources/Cluster/NodeRuntime", "MillraceOwners"),
    library("Sources/Cluster/Observations", "MillraceLimiterCore"),
    library("Sources/Cluster/DataPlaneShares", "MillraceLimiterCore"),

    library("Sources/Platform/SystemCalls"),
    .target(name: "CMillraceResolver", path: "Sources/Platform/CResolver", linkerSettings: [.linkedLibrary("resolv")]),
    library(
        "Sources/Platform/Discovery", "MillraceBasics", "CMillraceResolver", "MillraceSystemCalls", logging, nioCore),
    library("Sources/Platform/SystemTime", "MillraceLimiterCore", "MillraceSystemCalls"),
    library("Sources/Platform/Wire", "MillraceBasics", nioCore),
    library("Sources/Platform/Connections", "MillraceLimiterCore", "MillraceSystemCalls", "MillraceWire", heap),
    library("Sources/Platform/PeerTransport", "MillraceConnections", logging, nioPosix),
    library("Sources/Platform/PeerSecurity", "MillracePeerTransport", asn1, crypto, nioSSL, x509),
    library("Sources/Platform/WriteAheadLog", "Raft", "MillraceSystemCalls"),

    library(
        "Sources/Client/MillraceClient", "MillraceDiscovery", "MillraceHolders", "MillraceSystemTime", "MillraceWire",
        lifecycle, metrics, nioPosix, tracing),
    library("Sources/Client/MillraceThrottled", "MillraceClient"),
    library("Sources/Client/MillraceOutgoing", "MillraceClient", httpTypes),
    library("Sources/Client/MillraceHummingbird", "MillraceClient", httpTypes, hummingbird),
    library("Sources/Client/MillraceTLS", "MillraceClient", nioSSL),

    library("Sources/Frontends/AccessTokens", "MillraceLimiterCore", crypto),
    library("Sources/Frontends/AdminAPI"),
    library("Sources/Frontends/RuleFiles", "MillraceDescriptors", yams),
    library("Sources/Frontends/FaultFiles", "MillraceRuleFiles"),
    library("Sources/Frontends/GRPCMessages", protobuf, exclude: ["Protos"]),
    library("Sources/Frontends/EnvoyRateLimit", "MillraceDescriptors", "MillraceConnections", "MillraceGRPCMessages"),
    library("Sources/Frontends/Gubernator", "MillraceSystemTime"),
    library(
        "Sources/Frontends/GRPCFrontend", "MillraceAccessTokens", "MillraceEnvoyRateLimit", "MillraceGubernator",
        "MillraceDataPlaneShares", lifecycle, logging, nioHPACK, nioHTTP2, nioPosix),
    .target(name: "CMillraceServedFiles", path: "Sources/Frontends/CServedFiles"),
    library(
        "Sources/Frontends/HTTPFrontend", "MillraceAccessTokens", "MillraceAdminAPI", "CMillraceServedFiles",
        "MillraceEnvoyRateLimit", "MillraceGubernator", "MillraceObservations", "MillraceRuleFiles", "MillraceSlots",
        httpTypes, hummingbirdCore, lifecycle, logging, nioHTTP1, nioHTTPTypes, nioPosix,
        exclude: ["Page/page.html", "Page/page.css", "Page/Script", "OpenAPI/openapi.json"]),
    library(
        "Sources/Frontends/RESPFrontend", "MillraceAccessTokens", "MillraceAccounts", "MillraceConnections",
        "MillraceSlots", crypto, lifecycle,
        logging,
        nioPosix),

    library(
        "Sources/Server/MillraceServer", "MillraceDiscovery", "MillraceGRPCFrontend", "MillraceHTTPFrontend",
        "MillraceNodeRuntime", "MillracePeerSecurity", "MillraceRESPFrontend", "MillraceSystemTime", "WriteAheadLog",
        histogram),
    library("Sources/Server/CommandLineSupport", "MillraceServer", argumentParser),
    library("Sources/Server/TerminalOutput"),
    program(
        "Sources/Server/millrace", "MillraceCommandLineSupport", "MillraceFaultFiles", "MillraceTerminalOutput",
        nioHTTP1, nioSSL, unixSignals),
]

let simulations: [Target] = [
    library("Simulations/LimiterModel", "MillraceBasics"),
    library("Simulations/Simulator", "MillraceNodeRuntime", "WriteAheadLog"),
    library("Simulations/Studies/StudyTools"),
    library("Simulations/Studies/RingElection"),
    library("Simulations/Studies/Elections", "MillraceRingElection", "MillraceSimulator", "MillraceStudyTools"),
    library("Simulations/Studies/Strategies", "MillraceSimulator", "MillraceStudyTools"),
    library("Simulations/Tools/Mutants", exclude: ["README.md"]),
    library("Simulations/Tools/ModelRuns", "MillraceLimiterModel", "MillraceRuleFiles", "MillraceSimulator"),
    library("Simulations/Tools/RunReports", "MillraceSimulator"),
    library("Simulations/Tools/TrafficReplay", "MillraceRuleFiles", "MillraceRunReports", "MillraceTerminalOutput"),
    library("Simulations/Tools/WorkloadFiles", "MillraceFaultFiles", "MillraceSimulator"),
    program(
        "Simulations/Tools/simulate", "MillraceElections", "MillraceModelRuns", "MillraceMutants", "MillraceStrategies",
        "MillraceTrafficReplay", "MillraceWorkloadFiles", argumentParser),
    program("Simulations/Lab/runtime-bench", "MillraceNodeRuntime"),
    program("Simulations/Lab/counted-node", "MillraceServer"),
    .target(name: "CMillraceTableWalk", path: "Simulations/Lab/CTableWalk"),
    program(
        "Simulations/Lab/millrace-lab", "CMillraceTableWalk", "MillraceCommandLineSupport", "MillraceClient",
        "MillraceRingElection", "MillraceRunReports", "MillraceTerminalOutput", "MillraceWorkloadFiles", unixSignals),
]

let examples: [Target] = [
    program("docs/examples/limited-service", "MillraceHummingbird", exclude: ["rules.yaml"]),
    program("docs/examples/worker-fleet", "MillraceOutgoing", "MillraceThrottled", exclude: ["rules.yaml"]),
    program("docs/examples/replicated-store", "WriteAheadLog", nioCore, nioPosix),
]

/// The examples of the last release's manual, which must keep working.
let releasedExamples: [Target] = examples.map { example in
    .executableTarget(
        name: "released-\(example.name)", dependencies: example.dependencies,
        path: "Tests/Releases/9ccee4b0/\(example.name)", exclude: example.exclude, swiftSettings: settings)
}

let testTargets: [Target] = [
    .target(name: "CAllocationCount", path: "Tests/Support/CAllocationCount"),
    library("Tests/Support/TestSupport", "MillraceBasics", "MillraceSystemCalls"),
    library("Tests/Support/FrontendTestSupport", "MillraceNodeRuntime"),
    tests("Core/BasicsTests"),
    tests("Core/LimiterCoreTests", "MillraceLimiterCore"),
    tests("Core/AccountsTests", "MillraceAccounts"),
    tests("Core/RaftTests", "Raft", exclude: ["Transcripts"]),
    tests("Core/SlotsTests", "MillraceSlots"),
    tests("Cluster/DescriptorsTests", "MillraceDescriptors"),
    tests("Cluster/ClusterStateTests", "MillraceClusterState"),
    tests("Cluster/HoldersTests", "MillraceOwners"),
    tests("Cluster/OwnersTests", "MillraceOwners"),
    tests("Cluster/NodeRuntimeTests", "MillraceSimulator"),
    tests("Cluster/ObservationsTests", "MillraceObservations"),
    tests("Cluster/DataPlaneSharesTests", "MillraceDataPlaneShares"),
    tests("Platform/DiscoveryTests", "MillraceDiscovery", nioPosix),
    tests("Platform/SystemTimeTests", "MillraceSystemTime"),
    tests("Platform/ConnectionsTests", "MillraceConnections", nioEmbedded),
    tests("Platform/PeerTransportTests", "MillracePeerSecurity", nioEmbedded),
    tests("Platform/PeerSecurityTests", "MillracePeerSecurity", cryptoExtras, nioEmbedded),
    tests("Platform/WriteAheadLogTests", "WriteAheadLog"),
    tests(
        "Client/MillraceClientTests", "CAllocationCount", "MillraceOutgoing", "MillraceServer", "MillraceTLS",
        inMemoryTracing, unixSignals),
    tests("Client/MillraceThrottledTests", "MillraceThrottled"),
    tests("Client/MillraceOutgoingTests", "MillraceOutgoing"),
    tests("Client/MillraceHummingbirdTests", "MillraceHummingbird", nioEmbedded),
    tests("Frontends/AccessTokensTests", "MillraceAccessTokens"),
    tests("Frontends/RuleFilesTests", "MillraceRuleFiles"),
    tests("Frontends/GRPCFrontendTests", "FrontendTestSupport", "MillraceGRPCFrontend", "MillraceRuleFiles"),
    tests("Frontends/HTTPFrontendTests", "FrontendTestSupport", "MillraceHTTPFrontend"),
    tests(
        "Frontends/RESPFrontendTests", "FrontendTestSupport", "MillraceLimiterModel", "MillraceRESPFrontend",
        nioEmbedded),
    tests("Frontends/FrontendFuzzTests", "MillraceHTTPFrontend", "MillraceRESPFrontend", "MillraceSimulator"),
    tests("Server/MillraceServerTests", "MillraceServer", nioEmbedded),
    tests("Server/CommandTests", "millrace", nioEmbedded),
    tests("Simulations/ModelTests", "MillraceModelRuns"),
    tests("Simulations/SimulatorTests", "MillraceRunReports", "MillraceWorkloadFiles"),
    tests("Simulations/StudiesTests", "MillraceElections", "MillraceStrategies"),
    tests("Simulations/TrafficReplayTests", "MillraceTrafficReplay"),
    tests("TidyTests", "MillraceMutants"),
    // They run all programs, and import none. With the server as a dependency, they would compile last and on one core.
    tests(
        "IntegrationTests", "MillraceAdminAPI", "MillraceGRPCMessages", "MillraceLimiterModel", "MillraceClient",
        "MillraceSimulator"),
]

/// The targets of this package that a target depends on directly.
func names(_ target: Target?) -> [String] {
    (target?.dependencies ?? []).compactMap { if case .byNameItem(let name, _) = $0 { name } else { nil } }
}

/// `MILLRACE_ONLY=RaftTests,OwnersTests swift test` builds only these targets and what they depend on. SwiftPM would
/// otherwise build all tests before it runs one.
func selected(of all: [Target]) -> [Target] {
    guard let given = Context.environment["MILLRACE_ONLY"]?.split(separator: ",") else { return all }
    // A target's folder names it, too.
    var wanted: [String] = given.map { word in all.first { $0.path!.hasSuffix("/\(word)") }?.name ?? String(word) }
    if wanted.contains("IntegrationTests") { wanted += all.filter { $0.type == .executable }.map(\.name) }
    wanted += all.filter { wanted.contains($0.name) }.flatMap(names)
    return all.filter { wanted.contains($0.name) }
}

/// Makes each target depend directly on all targets that it may import. SwiftPM compiles a module again only if a
/// direct dependency has changed. Otherwise a second build could link two layouts of one type, and corrupt memory.
func withIndirectDependencies(_ all: [Target]) -> [Target] {
    for target in all {
        var next: [String] = names(target)
        while let name = next.popLast() {
            let new: [String] = names(all.first { $0.name == name }).filter { !names(target).contains($0) }
            target.dependencies += new.map { .byName(name: $0) }
            next += new
        }
    }
    return all
}

let targets = selected(of: withIndirectDependencies(sources + simulations + examples + releasedExamples + testTargets))

let targetNames = Set(targets.map(\.name))

let libraries: [Product] =
    [
        "MillraceClient", "MillraceThrottled", "MillraceOutgoing", "MillraceHummingbird", "MillraceTLS", "Raft",
        "WriteAheadLog",
    ]
    .filter(targetNames.contains).map { .library(name: $0, targets: [$0]) }

let programs: [Product] =
    [("millrace", "millrace"), ("millrace-lab", "millrace-lab"), ("simulate", "millrace-simulate")]
    .filter { targetNames.contains($1) }.map { .executable(name: $0, targets: [$1]) }

let package = Package(
    name: "millrace",
    // The first with spans over strings.
    platforms: [.macOS(.v26)],
    products: libraries + programs,
    traits: [
        .trait(name: "Server", description: "Everything. An application that embeds the client does not need it."),
        .trait(name: "Hummingbird", description: "MillraceHummingbird, the middleware."),
        .trait(name: "TLS", description: "MillraceTLS, with which the client speaks TLS."),
        .default(enabledTraits: ["Server"]),
    ],
    dependencies: [
        // The client compiles with these versions. For the server, Hummingbird asks for newer ones.
        .package(url: "https://github.com/apple/swift-collections.git", from: "1.1.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.5.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.81.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.8.0"),

        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.4"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
        .package(url: "https://github.com/apple/swift-nio-extras.git", from: "1.35.2"),
        .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", .upToNextMinor(from: "0.2.0")),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: ["FullFoundation"]),
        // RuleFiles imports its target CYaml, which is no product, so any release may change it.
        .package(url: "https://github.com/jpsim/Yams", exact: "6.2.2"),
    ],
    targets: targets
)
