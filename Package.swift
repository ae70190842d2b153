// swift-tools-version: 6.2
import PackageDescription

/// One set of settings for every target (docs/decisions/0001-package.md says why each is there).
let settings: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    ] + (Context.environment["CI"] == nil ? [] : [.treatAllWarnings(as: .error)])

// MARK: Dependencies (docs/decisions/0002-dependencies.md says why each is there)

let argumentParser = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let httpTypes = Target.Dependency.product(name: "HTTPTypes", package: "swift-http-types")
let crypto = Target.Dependency.product(name: "Crypto", package: "swift-crypto")
let histogram = Target.Dependency.product(name: "Histogram", package: "hdrhistogram-swift")
let hummingbird = Target.Dependency.product(name: "Hummingbird", package: "hummingbird")
let hummingbirdCore = Target.Dependency.product(name: "HummingbirdCore", package: "hummingbird")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let asyncHTTPClient = Target.Dependency.product(name: "AsyncHTTPClient", package: "async-http-client")
let metrics = Target.Dependency.product(name: "Metrics", package: "swift-metrics")
let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let nioHPACK = Target.Dependency.product(name: "NIOHPACK", package: "swift-nio-http2")
let nioHTTP2 = Target.Dependency.product(name: "NIOHTTP2", package: "swift-nio-http2")
let nioHTTP1 = Target.Dependency.product(name: "NIOHTTP1", package: "swift-nio")
let nioSSL = Target.Dependency.product(name: "NIOSSL", package: "swift-nio-ssl")
let nioHTTPTypes = Target.Dependency.product(name: "NIOHTTPTypes", package: "swift-nio-extras")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")
let tracing = Target.Dependency.product(name: "Tracing", package: "swift-distributed-tracing")
let inMemoryTracing = Target.Dependency.product(name: "InMemoryTracing", package: "swift-distributed-tracing")
let unixSignals = Target.Dependency.product(name: "UnixSignals", package: "swift-service-lifecycle")
let serviceLifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let cryptoExtras = Target.Dependency.product(name: "_CryptoExtras", package: "swift-crypto")
let x509 = Target.Dependency.product(name: "X509", package: "swift-certificates")
let asn1 = Target.Dependency.product(name: "SwiftASN1", package: "swift-asn1")
let yams = Target.Dependency.product(name: "Yams", package: "Yams")

// MARK: Targets, by ring: a ring imports from itself and from those further in (a test checks it)

func library(_ name: String, _ dependencies: [Target.Dependency] = [], path: String? = nil) -> Target {
    .target(name: name, dependencies: dependencies, path: path, swiftSettings: settings)
}

func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: settings)
}

/// The standard library only.
let ring0: [Target] = [
    // The standard library has no function for a prefetch.
    .target(name: "Basics", swiftSettings: settings + [.enableExperimentalFeature("BuiltinModule")]),
    library("Descriptors", ["Basics"]),
    library("LimiterCore", ["Basics", "Descriptors"]),
    library("Raft", ["Basics"]),
    library("Slots", ["Basics", "LimiterCore"]),
]

/// Ring 0 only.
let ring1: [Target] = [
    library("ClusterState", ["Basics", "Descriptors", "LimiterCore", "Raft", "Slots"]),
    library("Holders", ["Basics", "LimiterCore", "Slots"]),
    library("Owners", ["Basics", "ClusterState", "Holders", "LimiterCore"]),
    library("NodeRuntime", ["Basics", "ClusterState", "Holders", "LimiterCore", "Owners", "Raft", "Slots"]),
    library("Observations", ["Basics", "LimiterCore"]),
    library("Quotas", ["Basics", "LimiterCore"]),
    library("RESP", ["LimiterCore"]),
]

/// Packages from outside, for one job each.
let ring2: [Target] = [
    library("AccessTokens", ["Basics", "LimiterCore", crypto]),
    library("FrontendBudget", ["LimiterCore", nioCore]),
    library(
        "RESPFrontend",
        [
            "AccessTokens", "Basics", "FrontendBudget", "LimiterCore", "RESP", "Slots", logging, nioCore, nioPosix,
            serviceLifecycle,
        ]),
    library(
        "HTTPFrontend",
        [
            "AccessTokens", "Basics", "Descriptors", "FrontendBudget", "GRPCFrontend", "LimiterCore", "Observations",
            "RuleFiles", "Slots", httpTypes, hummingbirdCore, logging,
            nioCore, nioHTTP1, nioHTTPTypes, nioPosix, serviceLifecycle,
        ]),
    .target(
        name: "GRPCMessages", dependencies: [protobuf], exclude: ["Protos"], swiftSettings: settings),
    library(
        "GRPCFrontend",
        [
            "AccessTokens", "Descriptors", "FrontendBudget", "GRPCMessages", "LimiterCore", "Quotas", logging, nioCore,
            nioHPACK, nioHTTP2, nioPosix, protobuf, serviceLifecycle,
        ]),
    library("RuleFiles", ["Descriptors", "LimiterCore", yams]),
    .target(name: "CResolver", linkerSettings: [.linkedLibrary("resolv")]),
    library("Discovery", ["Basics", "CResolver", logging, nioCore]),
    library("PeerTransport", ["Basics", "FrontendBudget", logging, nioCore, nioPosix]),
    library("NodeTLS", ["Basics", "PeerTransport", asn1, crypto, nioCore, nioSSL, x509]),
    library("ThrowawayCertificates", [asn1, crypto, x509]),
    library("PeerSecurity", ["Basics", "PeerTransport", crypto, nioCore]),
    library("SystemTime", ["LimiterCore"]),
    library(
        "MillraceClient",
        [
            "Basics", "Discovery", "Holders", "LimiterCore", "PeerTransport", "Slots", "SystemTime", logging,
            metrics, nioCore, nioPosix, serviceLifecycle, tracing,
        ]),
    library("MillraceThrottled", ["MillraceClient"]),
    library("MillraceOutgoing", ["MillraceClient", httpTypes]),
    library("MillraceHummingbird", ["FrontendBudget", "MillraceClient", httpTypes, hummingbird, nioCore]),
    library("WriteAheadLog", ["Basics", "Raft"]),
]

/// Everything together.
let ring3: [Target] = [
    library(
        "MillraceServer",
        [
            "AccessTokens", "Basics", "ClusterState", "Descriptors", "Discovery", "FrontendBudget", "GRPCFrontend",
            "HTTPFrontend", "Holders", "LimiterCore",
            "NodeRuntime", "Owners",
            "NodeTLS", "Observations", "PeerSecurity", "PeerTransport", "Quotas", "RESPFrontend", "Raft",
            "RuleFiles", "Slots", "SystemTime", "WriteAheadLog",
            histogram, logging, nioCore, nioPosix, serviceLifecycle,
        ]),
    library("CommandLineSupport", ["MillraceServer", "NodeTLS", "ThrowawayCertificates", argumentParser]),
    library("TerminalOutput"),
    library("ClusterTerminal", ["HTTPFrontend", "LimiterCore", "TerminalOutput"]),
    library("Recordings", ["Basics", "Holders", "LimiterCore", "RuleFiles"]),
    // It starts `millrace-lab` for measurements, and links nothing of it.
    .executableTarget(
        name: "millrace",
        dependencies: [
            "AccessTokens", "Basics", "ClusterTerminal", "CommandLineSupport", "Descriptors", "HTTPFrontend",
            "LimiterCore", "MillraceServer",
            "NodeTLS", "Observations", "PeerSecurity", "Recordings", "RuleFiles", "TerminalOutput",
            "WriteAheadLog", argumentParser, asyncHTTPClient, logging, nioCore, nioHTTP1, nioPosix,
            nioSSL,
            serviceLifecycle, unixSignals,
        ],
        swiftSettings: settings),
    // Measurements, studies and test clients.
    .target(name: "CTableWalk"),
    .executableTarget(
        name: "millrace-lab",
        dependencies: [
            "Basics", "CTableWalk", "CommandLineSupport", "GRPCMessages", "HTTPFrontend", "LimiterCore",
            "MillraceClient", "MillraceServer", "NodeTLS", "RingElection", "SystemTime", "TerminalOutput",
            argumentParser,
            crypto,
            logging, nioCore, nioHPACK, nioHTTP2, nioPosix, nioSSL, protobuf, serviceLifecycle, unixSignals,
        ],
        swiftSettings: settings),
]

/// The simulator: rings 0 and 1 in virtual time; the studies on top of it; and the program around both.
let simulations: [Target] = [
    .target(
        name: "Simulator",
        dependencies: [
            "Basics", "ClusterState", "Holders", "LimiterCore", "NodeRuntime", "Owners", "Raft", "Slots",
            "WriteAheadLog",
        ],
        path: "Simulations",
        exclude: [
            "Elections", "Mutants", "Plots", "Regressions", "RingElection", "Strategies", "StudyTools", "Telling",
            "TrafficReplay", "WorkloadFiles",
            "simulate",
        ],
        sources: ["Simulator", "Faults", "Invariants", "Workloads", "Scenarios"], swiftSettings: settings),
    library("Elections", ["Plots", "Raft", "RingElection", "Simulator", "StudyTools"], path: "Simulations/Elections"),
    library("Mutants", path: "Simulations/Mutants"),
    library("Plots", path: "Simulations/Plots"),
    library("RingElection", path: "Simulations/RingElection"),
    library(
        "Strategies",
        [
            "ClusterState", "Holders", "LimiterCore", "NodeRuntime", "Owners", "Plots", "Raft", "Simulator",
            "StudyTools",
        ],
        path: "Simulations/Strategies"),
    library("StudyTools", path: "Simulations/StudyTools"),
    library("Telling", ["Simulator"], path: "Simulations/Telling"),
    library(
        "TrafficReplay",
        ["ClusterState", "LimiterCore", "NodeRuntime", "RuleFiles", "Simulator", "Telling", "TerminalOutput"],
        path: "Simulations/TrafficReplay"),
    library("WorkloadFiles", ["LimiterCore", "RuleFiles"], path: "Simulations/WorkloadFiles"),
    .executableTarget(
        name: "simulate",
        dependencies: [
            "Elections", "LimiterCore", "Mutants", "Plots", "RuleFiles", "Simulator", "Strategies", "StudyTools",
            "Telling", "TerminalOutput", "TrafficReplay", "WorkloadFiles", argumentParser,
        ],
        path: "Simulations/simulate", swiftSettings: settings),
]

/// The examples of docs/client.md and of `Raft`, which CI builds.
let examples: [Target] = [
    .executableTarget(
        name: "limited-service",
        dependencies: ["MillraceClient", "MillraceHummingbird", hummingbird, logging, nioCore, serviceLifecycle],
        path: "docs/examples/limited-service", exclude: ["rules.yaml"], swiftSettings: settings),
    .executableTarget(
        name: "worker-fleet",
        dependencies: [
            "MillraceClient", "MillraceOutgoing", "MillraceThrottled", httpTypes, logging, serviceLifecycle,
        ], path: "docs/examples/worker-fleet", exclude: ["rules.yaml"], swiftSettings: settings),
    .executableTarget(
        name: "replicated-store", dependencies: ["Raft", "WriteAheadLog", nioCore, nioPosix],
        path: "docs/examples/replicated-store", swiftSettings: settings),
]

/// Ring by ring.
let testTargets: [Target] = [
    .target(name: "CAllocationCount", path: "Tests/CAllocationCount"),
    library("TestSupport", ["Basics"], path: "Tests/TestSupport"),
    library("FrontendTestSupport", ["LimiterCore", "Slots"], path: "Tests/FrontendTestSupport"),
    tests("TidyTests", ["Mutants"]),
    tests("BasicsTests", ["Basics"]),
    tests("DescriptorsTests", ["Basics", "Descriptors", "TestSupport"]),
    tests("LimiterCoreTests", ["Basics", "LimiterCore", "TestSupport"]),
    tests("SlotsTests", ["Basics", "LimiterCore", "Slots", "TestSupport"]),
    .testTarget(
        name: "RaftTests", dependencies: ["Basics", "Raft", "TestSupport"], exclude: ["Transcripts"],
        swiftSettings: settings),
    tests("RingElectionTests", ["Basics", "RingElection", "TestSupport"]),
    tests(
        "ClusterStateTests", ["Basics", "ClusterState", "Descriptors", "LimiterCore", "Raft", "Slots", "TestSupport"]),
    tests(
        "HoldersTests", ["Basics", "ClusterState", "Holders", "LimiterCore", "Owners", "Raft", "TestSupport"]),
    tests(
        "OwnersTests", ["Basics", "ClusterState", "Holders", "LimiterCore", "Owners", "Raft", "TestSupport"]),
    tests(
        "NodeRuntimeTests",
        [
            "Basics", "ClusterState", "Holders", "LimiterCore", "NodeRuntime", "Owners", "Raft", "Simulator", "Slots",
            "TestSupport",
        ]),
    tests(
        "MillraceClientTests",
        [
            "Basics", "CAllocationCount", "HTTPFrontend", "Holders", "LimiterCore", "MillraceClient", "NodeTLS",
            "Observations", "Slots", "ThrowawayCertificates", nioSSL,
            "MillraceServer", "PeerTransport", "TestSupport", serviceLifecycle, unixSignals,
            inMemoryTracing, logging, nioCore, nioPosix, tracing,
        ]),
    tests("TerminalOutputTests", ["TerminalOutput"]),
    tests("RecordingsTests", ["Basics", "Holders", "LimiterCore", "Recordings", "TestSupport"]),
    tests("ClusterTerminalTests", ["ClusterTerminal", "HTTPFrontend", "LimiterCore", "TerminalOutput"]),
    tests("SystemTimeTests", ["LimiterCore", "SystemTime"]),
    tests(
        "MillraceServerTests",
        ["Basics", "Holders", "LimiterCore", "MillraceServer", "Observations", nioCore, nioEmbedded]),
    tests("MillraceThrottledTests", ["Basics", "MillraceClient", "MillraceThrottled"]),
    tests("MillraceOutgoingTests", ["MillraceClient", "MillraceOutgoing", httpTypes]),
    tests(
        "MillraceHummingbirdTests",
        ["MillraceClient", "MillraceHummingbird", httpTypes, hummingbird, logging, nioCore, nioEmbedded]),
    tests("AccessTokensTests", ["AccessTokens", "Basics"]),
    tests("DiscoveryTests", ["Basics", "Discovery", "TestSupport", logging, nioCore, nioPosix]),
    tests("ObservationsTests", ["Basics", "LimiterCore", "Observations", "TestSupport"]),
    tests("QuotasTests", ["Basics", "LimiterCore", "Quotas", "TestSupport"]),
    tests("RESPTests", ["Basics", "LimiterCore", "RESP", "TestSupport"]),
    tests("FrontendBudgetTests", ["FrontendBudget", "LimiterCore", "TestSupport", nioCore, nioEmbedded]),
    tests(
        "RESPFrontendTests",
        [
            "AccessTokens", "Basics", "FrontendBudget", "FrontendTestSupport", "LimiterCore", "RESP", "RESPFrontend",
            "Slots", "TestSupport", logging,
            nioCore, nioPosix, serviceLifecycle,
        ]),
    tests(
        "HTTPFrontendTests",
        [
            "AccessTokens", "Basics", "Descriptors", "FrontendBudget", "FrontendTestSupport", "GRPCFrontend",
            "HTTPFrontend", "LimiterCore", "Observations", "Slots", "TestSupport", logging, nioCore, nioHTTP1,
            nioPosix, serviceLifecycle,
        ]),
    tests(
        "GRPCFrontendTests",
        [
            "AccessTokens", "Basics", "Descriptors", "FrontendBudget", "FrontendTestSupport", "GRPCFrontend",
            "GRPCMessages", "LimiterCore", "Quotas", "RuleFiles", "TestSupport", logging, nioCore, nioHPACK, nioHTTP2,
            nioPosix, protobuf, serviceLifecycle,
        ]),
    tests(
        "FrontendFuzzTests",
        [
            "Basics", "HTTPFrontend", "LimiterCore", "RESP", "RESPFrontend", "Simulator", "TestSupport", httpTypes,
            nioCore,
        ]),
    tests("RuleFilesTests", ["Basics", "Descriptors", "LimiterCore", "RuleFiles", "TestSupport"]),
    tests("WriteAheadLogTests", ["Basics", "Raft", "TestSupport", "WriteAheadLog"]),
    tests(
        "PeerTransportTests",
        [
            "Basics", "FrontendBudget", "NodeTLS", "PeerSecurity", "PeerTransport", "TestSupport",
            "ThrowawayCertificates", crypto, logging, nioCore, nioEmbedded, nioPosix,
        ]),
    tests(
        "NodeTLSTests",
        [
            "Basics", "NodeTLS", "PeerTransport", "ThrowawayCertificates", asn1, crypto, cryptoExtras, nioCore,
            nioPosix, nioSSL, x509,
        ]),
    tests("PeerSecurityTests", ["Basics", "PeerSecurity", "PeerTransport", "TestSupport", crypto, nioCore]),
    tests(
        "SimulatorTests", ["LimiterCore", "Raft", "RuleFiles", "Simulator", "Telling", "TestSupport", "WorkloadFiles"]),
    tests("TrafficReplayTests", ["Basics", "LimiterCore", "RuleFiles", "Simulator", "TrafficReplay"]),
    tests(
        "StudiesTests",
        ["Elections", "LimiterCore", "Plots", "RingElection", "Simulator", "Strategies", "StudyTools"]),
    tests(
        "IntegrationTests",
        [
            "Basics", "TestSupport", "limited-service", "millrace", "millrace-lab", "replicated-store", "simulate",
            "worker-fleet",
        ]),
]

// MARK: Building a part

let everything = ring0 + ring1 + ring2 + ring3 + simulations + examples + testTargets

/// `MILLRACE_ONLY=RESPTests,RaftTests swift test` builds and tests these targets and what they depend on, and nothing
/// else.
func selected(_ names: String?, of everything: [Target]) -> [Target] {
    guard let names else { return everything }
    var wanted: Set<String> = []
    var next = names.split(separator: ",").map(String.init)
    while let name = next.popLast() {
        guard let target = everything.first(where: { $0.name == name }), wanted.insert(name).inserted else { continue }
        for dependency in target.dependencies {
            switch dependency {
            case .targetItem(let name, _), .byNameItem(let name, _): next.append(name)
            default: continue
            }
        }
    }
    return everything.filter { wanted.contains($0.name) }
}

let targets = selected(Context.environment["MILLRACE_ONLY"], of: everything)

let products: [(name: String, product: Product)] = [
    ("MillraceClient", .library(name: "MillraceClient", targets: ["MillraceClient"])),
    ("MillraceThrottled", .library(name: "MillraceThrottled", targets: ["MillraceThrottled"])),
    ("MillraceOutgoing", .library(name: "MillraceOutgoing", targets: ["MillraceOutgoing"])),
    ("MillraceHummingbird", .library(name: "MillraceHummingbird", targets: ["MillraceHummingbird"])),
    ("Raft", .library(name: "Raft", targets: ["Raft"])),
    ("WriteAheadLog", .library(name: "WriteAheadLog", targets: ["WriteAheadLog"])),
    ("millrace", .executable(name: "millrace", targets: ["millrace"])),
    ("millrace-lab", .executable(name: "millrace-lab", targets: ["millrace-lab"])),
    ("simulate", .executable(name: "simulate", targets: ["simulate"])),
]

/// The packages, by name. One that no target uses is left out, because all of it would be built.
let packages: [String: Package.Dependency] = [
    "swift-argument-parser": .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    "swift-crypto": .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
    "swift-asn1": .package(url: "https://github.com/apple/swift-asn1", from: "1.7.4"),
    "swift-certificates": .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1"),
    "swift-distributed-tracing": .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
    "hdrhistogram-swift": .package(
        url: "https://github.com/HdrHistogram/hdrhistogram-swift", .upToNextMinor(from: "0.2.0")),
    "swift-http-types": .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
    "swift-log": .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
    "swift-metrics": .package(url: "https://github.com/apple/swift-metrics", from: "2.5.0"),
    "swift-nio": .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    "swift-nio-extras": .package(url: "https://github.com/apple/swift-nio-extras.git", from: "1.35.2"),
    "swift-nio-http2": .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
    "swift-nio-ssl": .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
    "swift-protobuf": .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0"),
    "async-http-client": .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
    "hummingbird": .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
    "Yams": .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
    "swift-service-lifecycle": .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
]

let usedPackages = Set(
    targets.flatMap(\.dependencies).compactMap { dependency in
        if case .productItem(_, let package, _, _) = dependency { package } else { nil }
    })

let package = Package(
    name: "millrace",
    // The first with spans over strings.
    platforms: [.macOS(.v26)],
    products: products.filter { product in targets.contains { $0.name == product.name } }.map(\.product),
    dependencies: usedPackages.sorted().map { packages[$0]! },
    targets: targets
)
