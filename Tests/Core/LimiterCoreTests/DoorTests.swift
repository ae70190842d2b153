import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

/// A door with a window of 64, so that a turn and an overdraft are 2, and a timeout of a second.
struct DoorTests {
    private struct Stage {
        var door = Door<String>(window: 64, capacity: 1_000, timeout: 1_000_000_000)
        var now = ClockTime(ns: 5_000_000_000)

        init() { door.follow(backlog: 64) }

        mutating func wait(_ count: Int, as name: String, rule: UInt64, weight: Int = 1) {
            for _ in 0..<count { #expect(door.wait(name, weight: weight, of: rule, now: now) as Bool) }
        }

        /// Lets time pass, and then makes so much room.
        mutating func open(after milliseconds: Int64, room: Int) -> [Door<String>.Leaving] {
            now = now + milliseconds * 1_000_000
            // The first opening may only shrink the window.
            var leaving: [Door<String>.Leaving] = []
            for _ in 0..<2 where !leaving.contains(where: { $0.fate == .enters }) {
                door.follow(backlog: 0)
                leaving += door.open(backlog: door.room - room, now: now)
            }
            return leaving
        }
    }

    @Test func aRuleThatComesLaterWaitsForOneTurn() {
        var stage = Stage()
        stage.wait(500, as: "flood", rule: 1)
        stage.wait(1, as: "quiet", rule: 2)
        #expect(stage.open(after: 1, room: 4).map(\.item) == ["flood", "flood", "quiet", "flood", "flood"])
    }

    @Test func rulesShareByWeightWhateverTheSizeOfTheirItems() {
        var stage = Stage()
        stage.wait(20, as: "large", rule: 1, weight: 10)
        stage.wait(200, as: "small", rule: 2)
        let items = stage.open(after: 1, room: 60).map(\.item)
        #expect(items.count { $0 == "large" } == 3 && items.count { $0 == "small" } == 30)
    }

    @Test func aRuleWithoutALineMayBringALittleThroughAFullDoor() {
        var stage = Stage()
        stage.wait(1, as: "flood", rule: 1)
        let admitted = [1, 2, 2, 2, 3].map { stage.door.admit(1, of: $0, now: stage.now) }
        #expect(admitted == [false, true, true, false, true])
        let later = stage.door.admit(1, of: 2, now: stage.now + 300_000_000)
        #expect(later)
    }

    @Test func whatHasWaitedHalfTheTimeoutIsRefusedWhileTheStageWorks() {
        var stage = Stage()
        stage.wait(100, as: "old", rule: 1)
        for _ in 0..<5 { #expect(stage.open(after: 100, room: 1).allSatisfy { $0.fate == .enters }) }
        stage.wait(1, as: "new", rule: 1)
        let leaving = stage.open(after: 100, room: 1)
        #expect(leaving.count { $0.fate == .isRefused } == 90 && leaving.last?.item == "new")
        #expect(leaving.last?.fate == .enters && stage.door.isClear)
    }

    @Test func aFailoverRefusesNothing() {
        var stage = Stage()
        stage.wait(100, as: "call", rule: 1)
        #expect(stage.open(after: 700, room: 0).isEmpty)
        var fates: [Door<String>.Fate] = []
        for _ in 0..<10 { fates += stage.open(after: 20, room: 10).map(\.fate) }
        #expect(fates == Array(repeating: .enters, count: 100))
    }

    @Test func nothingWaitsBeyondTheTimeout() {
        var stage = Stage()
        stage.wait(2, as: "call", rule: 1)
        #expect(stage.open(after: 1_001, room: 10).map(\.fate) == [.hasTimedOut, .hasTimedOut])
    }

    @Test func aFullLineLeavesRoomForShortOnes() {
        var stage = Stage()
        stage.wait(1_000, as: "flood", rule: 1)
        let waits = [1, 2].map { stage.door.wait("more", weight: 1, of: $0, now: stage.now) }
        #expect(waits == [false, true])
    }

    @Test(arguments: [(perSecond: 40, window: 20), (100, 50), (100_000, 64)])
    func onlyASlowStageGetsASmallerWindow(perSecond: Int, window: Int) {
        var stage = Stage()
        stage.door = Door(window: 64, capacity: 1_000_000, timeout: 1_000_000_000)
        // Each step lets in one item, which is the work of 50 ms.
        for _ in 0..<40 {
            stage.wait(1, as: "work", rule: 1, weight: perSecond / 20)
            stage.now = stage.now + 50_000_000
            _ = stage.door.open(backlog: 0, now: stage.now)
        }
        stage.door.follow(backlog: 0)
        #expect(stage.door.room == window)
    }

    @Test(arguments: [(perSecond: 200, window: 32), (1_180, 49), (100_000, 64)])
    func aQuietRuleMakesTheWindowOfABusyStageSmaller(perSecond: Int, window: Int) {
        var stage = Stage()
        stage.door = Door(window: 64, capacity: 1_000_000, timeout: 1_000_000_000)
        func run(withQuietRule: Bool) -> Int {
            for step in 0..<40 {
                stage.wait(1, as: "flood", rule: 1, weight: perSecond / 20)
                if withQuietRule, step % 10 == 0 { #expect(stage.door.admit(1, of: 2, now: stage.now) as Bool) }
                stage.now = stage.now + 50_000_000
                _ = stage.door.open(backlog: 0, now: stage.now)
            }
            stage.door.follow(backlog: 0)
            return stage.door.room
        }
        #expect(run(withQuietRule: true) == window)
        #expect(run(withQuietRule: false) == 64)
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>) func eachItemLeavesOnceAndInItsRulesOrder(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        var door = Door<Int>(window: 64, capacity: 200, timeout: 1_000_000_000)
        var (now, waiting, left) = (ClockTime(ns: 0), [UInt64: [Int]](), [UInt64: [Int]]())
        for number in 0..<2_000 {
            let rule = UInt64(random.below(5))
            if door.wait(number, weight: 1 + random.below(9), of: rule, now: now) {
                waiting[rule, default: []].append(number)
            }
            #expect(door.waitingWeight < 2 * 200 + 9)
            guard random.chance(oneIn: 20) || number == 1_999 else { continue }
            now = now + (number == 1_999 ? 2_000_000_000 : Int64(random.below(300_000_000)))
            for (item, rule, _) in door.open(backlog: random.below(80), now: now) {
                left[rule, default: []].append(item)
            }
        }
        #expect(left == waiting && door.isClear && door.waitingWeight == 0)
    }
}
