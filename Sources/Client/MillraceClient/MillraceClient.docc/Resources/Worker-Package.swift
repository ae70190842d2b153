// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "worker",
    platforms: [.macOS(.v26)],
    dependencies: [
        .package(name: "millrace", path: "../millrace", traits: []),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        .executableTarget(
            name: "Worker",
            dependencies: [
                .product(name: "Logging", package: "swift-log"),
                .product(name: "MillraceClient", package: "millrace"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ])
    ]
)
