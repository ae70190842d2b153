import Testing

@testable import MillraceConnections

@Suite struct ConnectionTableTests {
    /// A full table, with one connection for each letter, numbered from 0. Capital letters are known, the others
    /// strangers.
    private func full(_ letters: String) -> ConnectionTable<String> {
        var table = ConnectionTable<String>(maximum: letters.count, sparedStrangers: 2)
        for (number, letter) in zip(UInt64(0)..., letters) {
            #expect(table.enter(number, from: letter.lowercased()) == .granted)
            if letter.isUppercase { table.recognize(number, from: letter.lowercased()) }
        }
        return table
    }

    @Test(
        arguments: [
            // The greediest address loses its newest connection, but not to itself or to an equal.
            ("AAAB", "c", 2), ("AAAB", "b", 2), ("AAAB", "a", nil), ("AAB", "b", nil), ("AABB", "c", 3),
            ("AaA", "b", 1),
            // A few strangers get time to show their tokens. If there are more, the oldest of the greediest goes.
            ("AAAAbb", "a", nil), ("AAAAbbb", "a", 4), ("AAAAcbb", "b", 5), ("AAAAbcd", "e", 4), ("aaa", "a", 0),
        ] as [(String, String, UInt64?)]) func whoLoses(letters: String, newcomer: String, loser: UInt64?)
    {
        var table = full(letters)
        let expected: ConnectionTable<String>.Outcome = loser.map { .grantedInstead(of: $0) } ?? .refused
        #expect(table.enter(99, from: newcomer) == expected)
        #expect(table.count == letters.count)
    }

    @Test func aPlaceIsFreedOnlyOnce() {
        var table = full("AA")
        #expect(table.enter(2, from: "b") == .grantedInstead(of: 1))
        table.leave(1, from: "a")
        #expect(table.enter(3, from: "a") == .refused)
        table.leave(2, from: "b")
        #expect(table.enter(4, from: "a") == .granted)
    }
}
