import MillraceBasics
import MillraceLimiterCore
@testable import MillraceOwners
import TestSupport
import Testing

/// The point from which a new owner continues the axis (design, section 4): never ahead of where the old one surely
/// was.
struct AnchorsTests {
    private static let range = RangeID(3)
    private static let second: Int64 = 1_000_000_000
    /// 500 ppm.
    private static let drift = DriftBound(partsPerBillion: 500_000)

    private func at(_ seconds: Int64) -> ClockTime { ClockTime(ns: seconds * Self.second) }
    private func axis(_ seconds: Int64) -> AxisTime { AxisTime(ns: seconds * Self.second) }
    private func elapsed(_ seconds: Int64) -> Int64 { Self.drift.shortest(seconds * Self.second) }

    @Test("Without an anchor the axis continues at the last stamp in the log")
    func nothingKnown() {
        let anchors = Anchors()
        #expect(anchors.axis(of: Self.range, stamp: axis(7), at: at(100), drift: Self.drift) == axis(7))
    }

    @Test("With an anchor, the time that our clock has counted since then counts too, less the drift")
    func continued() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(20), drift: Self.drift) <= axis(100))
        let later = anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift)
        #expect(later == axis(100) + elapsed(10))
        // 500 ppm of ten seconds are 5 ms.
        #expect(axis(110) - later >= 5_000_000 && axis(110) - later < 5_010_000)
        // Each range has its own anchor.
        #expect(anchors.axis(of: RangeID(4), stamp: axis(1), at: at(30), drift: Self.drift) == axis(1))
    }

    @Test("The newest stamp of an epoch's covers is the anchor; late and repeated covers change nothing")
    func newest() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(25), drift: .standard)
        anchors.covered(Self.range, epoch: 5, stamp: axis(90), clock: at(26), drift: .standard)
        #expect(
            anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + elapsed(10))
        anchors.covered(Self.range, epoch: 5, stamp: axis(108), clock: at(27), drift: .standard)
        #expect(anchors.axis(of: Self.range, stamp: axis(108), at: at(30), drift: Self.drift) == axis(108) + elapsed(3))
    }

    @Test("A cover that is applied late does not set the anchor back, but two in a row do")
    func late() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: Self.drift)
        anchors.covered(Self.range, epoch: 5, stamp: axis(101), clock: at(25), drift: Self.drift)
        let behind = axis(110) - anchors.axis(of: Self.range, stamp: axis(101), at: at(30), drift: Self.drift)
        #expect((5_000_000..<5_100_000).contains(behind))
        // So the error of a bad clock cannot add up.
        anchors.covered(Self.range, epoch: 5, stamp: axis(102), clock: at(26), drift: Self.drift)
        #expect(anchors.axis(of: Self.range, stamp: axis(102), at: at(30), drift: Self.drift) == axis(102) + elapsed(4))
    }

    @Test("A cover of a newer epoch replaces the anchor even with an equal stamp, since the axis may have fallen back")
    func newerEpoch() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        // A new owner knew only the stamp and continued from there, nine seconds later. What our clock has counted
        // since the old anchor says nothing about the new axis.
        anchors.covered(Self.range, epoch: 9, stamp: axis(100), clock: at(29), drift: .standard)
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + elapsed(1))
    }

    @Test("The range's stamp counts if it is ahead of the time that the anchor proves")
    func stampAhead() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        #expect(anchors.axis(of: Self.range, stamp: axis(150), at: at(30), drift: Self.drift) == axis(150))
        // A clock reading from before the anchor proves nothing.
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(10), drift: Self.drift) <= axis(100))
    }

    @Test("A snapshot with the known epoch and stamp keeps the anchor; any other replaces it")
    func snapshot() {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        anchors.restored(Self.range, epoch: 5, stamp: axis(100), clock: at(28))
        #expect(
            anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + elapsed(10))
        // An epoch with the same stamp: the axis may have fallen back in between.
        anchors.restored(Self.range, epoch: 7, stamp: axis(100), clock: at(28))
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + elapsed(2))
    }

    @Test("A snapshot's stamp may come from an earlier tenure, so the next cover replaces the anchor")
    func coverAfterSnapshot() {
        var anchors = Anchors()
        // The snapshot shows epoch 7, whose owner has covered nothing yet. So the stamp is that of epoch 5, and our
        // clock starts to count here. Epoch 7 then begins at this very stamp, eight seconds later.
        anchors.restored(Self.range, epoch: 7, stamp: axis(100), clock: at(20))
        anchors.covered(Self.range, epoch: 7, stamp: axis(100), clock: at(28), drift: .standard)
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + elapsed(2))
    }

    @Test("After a clock has jumped, only the time until its last trusted reading counts", arguments: [nil, 15, 24])
    func distrusted(trusted: Int64?) {
        var anchors = Anchors()
        anchors.covered(Self.range, epoch: 5, stamp: axis(100), clock: at(20), drift: .standard)
        anchors.distrustClock(since: trusted.map(at), now: at(30), drift: Self.drift)
        let kept = trusted == 24 ? elapsed(4) + elapsed(0) : 0
        #expect(anchors.axis(of: Self.range, stamp: axis(100), at: at(30), drift: Self.drift) == axis(100) + kept)
    }

    @Test("Whatever the order of owners, snapshots and silences, no anchor gets ahead of the true axis")
    func neverAhead() {
        for seed in 0..<300 {
            var generator = SplitMix64(seed: UInt64(seed))
            var anchors = Anchors()
            var epoch: UInt64 = 1
            // True time; the owner's axis is `now + offset`, on a clock without drift.
            var (now, offset) = (Int64(0), Int64(1_000))
            var stamp = AxisTime(ns: 0)
            for step in 0..<60 {
                now += generator.within(0...Self.second)
                switch generator.below(4) {
                case 0:
                    // A takeover by a node that knows only the stamp, so that the axis falls back as far as possible.
                    epoch += 1
                    offset = stamp.ns - now
                case 1:
                    anchors.restored(Self.range, epoch: epoch, stamp: stamp, clock: ClockTime(ns: now))
                default:
                    stamp = max(stamp, AxisTime(ns: now + offset))
                    if generator.chance(oneIn: 2) {
                        anchors.covered(
                            Self.range, epoch: epoch, stamp: stamp, clock: ClockTime(ns: now), drift: .standard)
                    } else {
                        // This node was behind, and gets it by a snapshot.
                        anchors.restored(Self.range, epoch: epoch, stamp: stamp, clock: ClockTime(ns: now))
                    }
                    let proved = anchors.axis(of: Self.range, stamp: stamp, at: ClockTime(ns: now), drift: Self.drift)
                    #expect(proved.ns <= now + offset, "seed \(seed), step \(step)")
                }
            }
        }
    }
}
