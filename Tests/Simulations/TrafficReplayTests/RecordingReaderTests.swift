import MillraceBasics
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

@testable import MillraceTrafficReplay

/// Recordings come from other machines: nothing in them may reach a trap, and errors name the line.
@Suite struct RecordingReaderTests {
    static let head =
        "{\"recording\":1,\"seconds\":2.5,\"nodes\":3,\"rules\":[{\"name\":\"api\",\"rate\":{\"tokens\":5,\"per\":\"1s\"}}],"
        + "\"keys\":[{\"key\":0,\"rule\":\"api\",\"tokens\":2.5}]}\n"
    static let request =
        "{\"at\":1.5,\"node\":2,\"key\":0,\"cost\":3,\"outcome\":\"limited\",\"priority\":\"critical\"}\n"

    /// The first problem of a text.
    static func problem(_ text: String) -> String {
        do {
            _ = try RecordedLoad.read(text)
            return "none"
        } catch { return error.problems[0].description }
    }

    @Test func aWholeRecordingHoweverItsBytesArrive() throws {
        let later =
            "{\"at\":0.000001,\"node\":9,\"key\":0,\"cost\":0,\"outcome\":\"shadowed\",\"waited\":0.25,\"charge\":true,\"new\":[]}"
        let text = Self.head + Self.request + later
        let limit = try Limit(tokens: 5, per: 1_000_000_000, burst: 5)
        for size in [1, 7, 100_000] {
            var reader = RecordingReader(file: "r")
            let bytes = Array(text.utf8)
            for start in stride(from: 0, to: bytes.count, by: size) {
                try reader.take(Array(bytes[start..<min(bytes.count, start + size)]))
            }
            let recording = try reader.finish()
            #expect(recording.duration == 2_500_000_000 && recording.nodes == 3 && recording.part == 1)
            #expect(recording.keys == [.init(rule: 0, limit: limit, tokens: 2.5)])
            var charge = Recording.Request(at: 1_000, key: 0, cost: 0, node: 9, outcome: .shadowed)
            charge.isCharge = true
            #expect(
                recording.requests == [
                    charge,
                    .init(at: 1_500_000_000, key: 0, cost: 3, node: 2, isCritical: true, outcome: .refused),
                ])
        }
    }

    @Test(
        arguments: [
            ("", "r.jsonl:1:1: the file is empty"), (head, "r.jsonl:1:1: the recording has no requests"),
            ("{}\n", "this is not a recording"), ("[1]\n", "this is not a recording"),
            ("no\n", "r.jsonl:1:1: not valid JSON"),
            (head + "\n", "r.jsonl:2:1: not valid JSON"), (head + "7\n", "r.jsonl:2:1: found '7'"),
            (head + request + request.dropLast(9), "r.jsonl:3:1: the file ends in the middle of this line"),
            (head + "{\"at\":1,\"node\":1,\"key\":0,\"cost\":1}\n", "r.jsonl:2:1: a request needs the fields"),
        ] as [(String, String)])
    func malformedFiles(text: String, message: String) {
        #expect(Self.problem(text).contains(message), "\(Self.problem(text))")
    }

    @Test(
        "Each number is checked",
        arguments: [
            ("\"at\":1.5", "\"at\":2.6"), ("\"at\":1.5", "\"at\":-1"), ("\"at\":1.5", "\"at\":1e999"),
            ("\"at\":1.5", "\"at\":\"1\""),
            ("\"node\":2", "\"node\":0"), ("\"node\":2", "\"node\":99999999999999999999"), ("\"key\":0", "\"key\":1"),
            ("\"key\":0", "\"key\":-1"), ("\"key\":0", "\"key\":0.5"), ("\"cost\":3", "\"cost\":-1"),
            ("\"cost\":3", "\"cost\":1000000000001"), ("limited", "maybe"), ("critical", "urgent"),
            ("\"cost\":3", "\"cost\":3,\"charge\":1"),
        ])
    func wrongRequests(old: String, new: String) {
        let problem = Self.problem(Self.head + Self.request.replacing(old, with: new))
        #expect(problem.hasPrefix("r.jsonl:2:") && problem.contains("expected"), "\(problem)")
    }

    @Test(
        "So is each in the first line",
        arguments: [
            ("\"recording\":1", "\"recording\":2"), ("2.5,\"nodes\"", "3601,\"nodes\""),
            ("2.5,\"nodes\"", "-1,\"nodes\""),
            ("\"nodes\":3", "\"nodes\":0"), ("\"nodes\":3", "\"nodes\":8"), ("\"nodes\":3", "\"nodes\":3,\"part\":1.5"),
            ("\"nodes\":3", "\"nodes\":3,\"lost\":-1"), ("\"nodes\":3", "\"nodes\":3,\"started\":5"),
            ("\"seconds\":2.5,", ""),
            ("\"tokens\":5", "\"tokens\":0"), ("\"key\":0", "\"key\":1"), ("\"key\":0", "\"key\":-1"),
            ("\"rule\":\"api\"", "\"rule\":\"b\""), ("\"rule\":\"api\"", "\"limit\":{}"), ("\"rule\":\"api\",", ""),
            (
                "\"rule\":\"api\"",
                "\"limit\":{\"tokens\":9223372036854775807,\"per\":\"1ns\",\"burst\":9223372036854775807}"
            ),
            ("\"tokens\":2.5", "\"tokens\":1e300"), ("[{\"key\"", "[7,{\"key\""), ("\"keys\":[", "\"keys\":[],\"x\":["),
        ])
    func wrongHeads(old: String, new: String) {
        let head = Self.head.replacing(old, with: new)
        #expect(head != Self.head)
        let problem = Self.problem(head + Self.request)
        #expect(problem.hasPrefix("r.jsonl:1:"), "\(problem)")
    }

    @Test(.long) func linesAndKeysHaveLimits() {
        func padded(_ count: Int) -> String {
            let line = Self.request.dropLast()
            return Self.head + line + String(repeating: " ", count: count - line.utf8.count) + "\n"
        }
        #expect(Self.problem(padded(RecordingReader.maximumLineBytes)) == "none")
        #expect(Self.problem(padded(RecordingReader.maximumLineBytes + 1)).contains("r.jsonl:2:1: the line is longer"))
        // A line that never ends is refused before it has filled the memory.
        var reader = RecordingReader(file: "r")
        let part = Array(repeating: UInt8(ascii: " "), count: RecordingReader.maximumHeadBytes)
        #expect(throws: Never.self) { try reader.take(part) }
        #expect(throws: RuleFileError.self) { try reader.take([32]) }

        func keys(_ count: Int) -> String {
            let list = Array(repeating: "0", count: count).joined(separator: ",")
            return "{\"recording\":1,\"seconds\":1,\"nodes\":3,\"rules\":[],\"keys\":[\(list)]}\n"
        }
        #expect(Self.problem(keys(Recording.maximumKeys)).contains("a key: found '0'"))
        #expect(Self.problem(keys(Recording.maximumKeys + 1)).contains("expected a list of 1 to 100000 keys"))
    }

    @Test func requestsHaveALimit() throws {
        var reader = RecordingReader(file: "r", maximumRequests: 2)
        try reader.take(Array((Self.head + Self.request + Self.request).utf8))
        #expect(try reader.finish().requests.count == 2)
        let error = #expect(throws: RuleFileError.self) { try reader.take(Array(Self.request.utf8)) }
        #expect(error?.description.contains("more than 2 requests") == true)
    }

    @Test(
        "Names belong to all keys of this recording",
        arguments: [
            ("", "key 0 has no name"),
            ("{\"key\":1,\"name\":\"a\"}", "expected the name of one of the recording's 1 keys"),
            ("{\"key\":0}", "expected the name"), ("{\"key\":0,\"na", "cut off"),
            ("{\"key\":-1,\"name\":\"a\"}\n", "expected the name"),
        ])
    func wrongNames(text: String, message: String) throws {
        let recording = try RecordedLoad.read(Self.head + Self.request)
        let error = #expect(throws: RuleFileError.self) { try KeyNames(Array(text.utf8), file: "n", of: recording) }
        #expect(error?.description.contains(message) == true, "\(String(describing: error))")
        let binary = try KeyNames(Array("{\"key\":0,\"base64\":\"/w==\"}".utf8), file: "n", of: recording)
        #expect(binary[key: 0] == "key 0, in base64 /w==")
    }

    @Test("Recordings that were changed at random are read or refused") func randomChanges() throws {
        var generator = SplitMix64(seed: 5)
        let text = Array((Self.head + Self.request + Self.request).utf8)
        for _ in 0..<300 {
            var bytes = text
            for _ in 0...generator.next(below: 3) {
                bytes[Int(generator.next(below: UInt64(bytes.count)))] = UInt8(generator.next(below: 256))
            }
            var reader = RecordingReader(file: "r")
            do {
                try reader.take(bytes)
                _ = try Replay(reader.finish(), KeyNames(numbersOf: reader.finish()))
            } catch { #expect(!"\(error)".isEmpty) }
        }
    }
}
