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
            // A variant such as overage has a cluster beside that of its reference.
            #expect(
                books.map(\.1) == ["Millrace", "Redis", "PostgreSQL", "Millrace", "Millrace", "Millrace", "Redis"],
                "\(result.output)")
            // A hundred calls come before the rounds.
            #expect(books.allSatisfy { Int($0.2) ?? 0 > 100 }, "\(result.output)")

            // Redis has tried three ways of waiting, and has one line.
            let lines: [ResultLine] = ResultLine.all(in: result.output)
            let ofOne: [ResultLine] = lines.filter { $0.labels[0] == "one caller" }
            #expect(ofOne.map { $0.labels[1] } == ["Millrace", "Redis", "Redis without `WAITAOF`", "PostgreSQL"])
            let ways: [Double] = result.output.matches(of: #/one caller, Redis \([a-z-]+\): ([0-9,.]+)/#).compactMap {
                ResultLine.number($0.1)
            }
            #expect(ways.count == 3 && ways.max() == ofOne.dropFirst().first?.perSecond, "\(result.output)")
            #expect(lines.count == 9 && lines.allSatisfy { $0.hasLatencies }, "\(result.output)")
        }
    }
}
