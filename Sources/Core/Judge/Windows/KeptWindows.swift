package import MillraceBasics
package import MillraceLimiterCore

/// All ``KeptWindow``s of one key, packed into bytes. Those of a usual customer need no memory of their own.
package struct KeptWindows: Sendable {
    package let bytes: KeyBytes
    /// As in ``Counter/keptUntil``.
    package private(set) var keptUntil: UInt32
    /// Whether all are windows of the calendar. Then setting the clock need not unpack them.
    private let areFixed: Bool

    /// Nil if there are none.
    init?(_ windows: [KeptWindow], keptUntil: UInt32) {
        guard !windows.isEmpty else { return nil }
        bytes = KeptWindow.packed(KeptWindow.ordered(windows)).withUnsafeBytes { KeyBytes(copying: $0) }
        (self.keptUntil, areFixed) = (keptUntil, windows.allSatisfy(\.isFixed))
        assert((try? KeptWindow.unpacked(bytes.array)) != nil, "kept windows cannot be unpacked again")
    }

    /// Those of these windows that a rule keeps; nil if it keeps none.
    init?(_ all: [KeptWindow], under policy: AccountPolicy, at clock: ClusterClock) {
        let windows: [KeptWindow] = all.filter { policy.keeps($0, at: clock) }
        self.init(
            windows, keptUntil: windows.map { UInt32(keeping: $0.billed.end, for: policy.span(of: $0)) }.max() ?? 0)
    }

    /// Checks the bytes of a snapshot.
    package init(bytes: KeyBytes, keptUntil: UInt32) throws(DecodingFailure) {
        areFixed = try KeptWindow.unpacked(bytes.array).allSatisfy(\.isFixed)
        (self.bytes, self.keptUntil) = (bytes, keptUntil)
    }

    /// By period and end. Its bytes were either packed here, or checked when a snapshot was read.
    package var all: [KeptWindow] { try! KeptWindow.unpacked(bytes.array) }

    package func moved(by step: Int64, from clock: ClusterClock) -> KeptWindows? {
        var new: KeptWindows = self
        new.keptUntil = keptUntil.kept(after: step)
        guard !areFixed else { return new }
        var windows: [KeptWindow] = all
        for i in windows.indices where !windows[i].isFixed { windows[i].billed.move(by: step, from: clock) }
        return KeptWindows(windows, keptUntil: new.keptUntil)
    }
}

extension AccountPolicy {
    /// How long after its end a window is kept; nil if the rule has no such period.
    func span(ofCounter counter: UInt64) -> Int64? { counters.firstIndex(of: counter).map { spans[$0] } }

    /// The windows of a period that the rule has lost stay as long as any others, in case a rollback brings it back.
    func span(of window: KeptWindow) -> Int64 { span(ofCounter: window.counter) ?? spans.max() ?? 0 }

    package func keeps(_ window: KeptWindow, at clock: ClusterClock) -> Bool {
        clock.retentionTime - window.billed.end < span(of: window)
    }

    /// The periods in which a caller's window can give its keys counters, beside its own.
    package var foreignPeriods: [Period] { AccountPolicy.commonPeriods.filter { !counters.contains($0.counter) } }

    private static let commonPeriods: [Period] =
        CalendarUnit.allCases.map { .calendar($0) }
        + CallerWindow.endsInRules.compactMap(\.period).filter { $0.unit == nil }
}
