import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

private func at(_ milliseconds: Int64) -> ClockTime { ClockTime(ns: 1_000_000 * milliseconds) }

@Suite struct WatchTests {
    @Test("A node that nobody watches does nothing; one that is watched asks and observes once a second")
    func story() throws {
        var watch = Watch(node: NodeID(1))
        #expect(watch.tick(now: at(0)) == Watch.Work())
        #expect(watch.look(following: nil, now: at(10)).isEmpty)
        #expect(watch.tick(now: at(20)) == Watch.Work(question: .watch([]), observes: []))
        #expect(watch.tick(now: at(900)) == Watch.Work())
        #expect(watch.tick(now: at(1_020)) == Watch.Work(question: .watch([]), observes: []))
        // The reader has gone.
        #expect(watch.tick(now: at(4_000)) == Watch.Work())
        #expect(!watch.isWatched)
    }

    @Test("A node observes for others, and sends them the result")
    func others() throws {
        let key = try #require(FollowedKey(rule: "api", key: "k"))
        var watch = Watch(node: NodeID(1))
        watch.receive(.watch([key]), from: NodeID(3), now: at(0))
        #expect(watch.tick(now: at(10)) == Watch.Work(question: nil, observes: [key]))
        #expect(watch.observed(NodeObservation(node: NodeID(1)), now: at(10)) == [NodeID(3)])
    }

    @Test("A node hears what others say of themselves, and forgets a dead one")
    func heard() {
        var watch = Watch(node: NodeID(1))
        _ = watch.look(following: nil, now: at(0))
        // It claims to be another one.
        watch.receive(.observation(NodeObservation(node: NodeID(9))), from: NodeID(2), now: at(100))
        _ = watch.observed(NodeObservation(node: NodeID(1)), now: at(3_000))
        #expect(watch.look(following: nil, now: at(3_000)).map(\.node) == [NodeID(1), NodeID(2)])
        #expect(watch.look(following: nil, now: at(3_700)).map(\.node) == [NodeID(1)])
    }

    @Test("A new key is asked for at once; one key too many is not followed")
    func followed() throws {
        var watch = Watch(node: NodeID(1))
        _ = watch.look(following: nil, now: at(0))
        _ = watch.tick(now: at(0))
        let keys = (0...Watch.maximumFollowed).compactMap { FollowedKey(rule: "api", key: "\($0)") }
        for key in keys { _ = watch.look(following: key, now: at(10)) }
        let work = watch.tick(now: at(20))
        #expect(work.observes == Array(keys.dropLast()))
        #expect(work.question == .watch(Array(keys.dropLast())))
        #expect(FollowedKey(rule: "api", key: String(repeating: "x", count: NodeObservation.maximumKeyBytes)) != nil)
        #expect(
            FollowedKey(rule: "api", key: String(repeating: "x", count: NodeObservation.maximumKeyBytes + 1)) == nil)
    }

    @Test("Observations of more nodes than a cluster can have are ignored")
    func strangers() {
        var watch = Watch(node: NodeID(1))
        for node in 2...UInt32(Watch.maximumNodes + 2) {
            watch.receive(.observation(NodeObservation(node: NodeID(node))), from: NodeID(node), now: at(0))
        }
        #expect(watch.look(following: nil, now: at(1)).count == Watch.maximumNodes)
    }
}
