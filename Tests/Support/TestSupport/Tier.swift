internal import Foundation
public import Testing

/// How much a test needs, and so which command runs it. The environment variable `MILLRACE_TESTS` names the tier.
public enum Tier: String, CaseIterable, Sendable {
    /// `swift test`: only Swift, loopback and temporary folders.
    case quick
    /// `.ci/run`: real clients, a browser, networks that break, and the slow tests in virtual time.
    case system
    /// `.ci/long`: all inputs of the fuzzers, long faults, and the documented times on a release build.
    case long

    public static let current: Tier = {
        guard let name = ProcessInfo.processInfo.environment["MILLRACE_TESTS"] else { return .quick }
        guard let tier = Tier(rawValue: name) else {
            fatalError("MILLRACE_TESTS is quick, system or long, not \(name)")
        }
        return tier
    }()

    public static var isLong: Bool { current == .long }

    /// The cases of a slow test: all of them in the long tier, and the first ones in the others.
    public static func sample<Cases: Collection>(_ all: Cases, first count: Int = 1) -> [Cases.Element] {
        Array(all.prefix(isLong ? all.count : count))
    }
}

extension Trait where Self == ConditionTrait {
    /// The test runs in the system tier, and in the long one. `.ci/system` finds it by a suite named `SystemTests`.
    public static var system: Self { .enabled(if: Tier.current != .quick, "run .ci/system") }

    /// A test in virtual time that computes for over a second. `.ci/run` runs it, and `swift test` leaves it out.
    public static var slow: Self { .enabled(if: Tier.current != .quick, "set MILLRACE_TESTS=system") }

    /// The test runs only in the long tier.
    public static var long: Self { .enabled(if: Tier.isLong, "run .ci/long") }
}
