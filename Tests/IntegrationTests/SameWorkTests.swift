import Foundation
import TestSupport
import Testing

extension SystemTests {
    @Suite(.timeLimit(.minutes(5)))
    struct SameWorkTests {
        @Test func theBooksOfAllSystemsHaveTheAdmittedCalls() throws {
            let options = "--rows one asyncio16 overage --seconds 0.1 --rounds 1".components(separatedBy: " ")
            let result = try Binary.run(
                program: Binary.path(), ["bench", "same-work", "--repository", Repository.root.path] + options,
                within: 240)
            try #require(result.code == 0, "\(result.errors)")
            let books = result.output.matches(of: #/(Millrace|Redis|PostgreSQL) (\d+)(?:,|\n)/#)
            #expect(
                books.map(\.1) == ["Millrace", "Redis", "PostgreSQL", "Millrace", "Redis", "Millrace"],
                "\(result.output)")
            // A hundred calls come before the rounds.
            #expect(books.allSatisfy { Int($0.2) ?? 0 > 100 }, "\(result.output)")
        }
    }
}
