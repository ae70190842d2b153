import MillracePeerTransport
import Testing

@Suite("Which handshake gives way when there are too many")
struct PendingHandshakesTests {
    @Test("a flood from one address closes only its own, oldest first; a peer from elsewhere gets through")
    func flood() {
        var places = PendingHandshakes<Int>(maximum: 4)
        for i in 1...4 { #expect(places.begin(i, from: "flood") == nil) }
        #expect(places.begin(100, from: "peer") == 1)
        #expect(places.begin(5, from: "flood") == 2)
        #expect(places.begin(6, from: "flood") == 3)
        #expect(places.begin(7, from: "flood") == 4)
        #expect(places.count == 4)
        places.end(100)
        #expect(places.begin(8, from: "flood") == nil)
        #expect(places.begin(9, from: "flood") == 5)
    }

    @Test("among equally busy addresses the oldest handshake gives way; ending one twice is harmless")
    func ties() {
        var places = PendingHandshakes<Int>(maximum: 2)
        _ = places.begin(1, from: "a")
        _ = places.begin(2, from: "b")
        #expect(places.begin(3, from: "c") == 1)
        places.end(1)
        places.end(2)
        places.end(2)
        #expect(places.count == 1)
    }
}
