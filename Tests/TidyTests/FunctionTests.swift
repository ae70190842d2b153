import Testing

/// A reader can keep about six things in mind at a time.
@Suite struct FunctionTests {
    static let maximumParameters = 6

    /// The functions and initialisers of a source text, each with the number of its parameters.
    static func functions(in text: String) -> [(name: Substring, parameters: Int)] {
        text.matches(of: #/(?:\bfunc ([^\s(<]+)| init\??)(?:<[^(]*>)?\(/#).map { match in
            var depth = 1
            var commas = 0
            var isEmpty = true
            // Commas between < and > separate type arguments; the > of an arrow closes nothing.
            var (angles, last): (Int, Character) = (0, "(")
            for character in text[match.range.upperBound...] {
                switch character {
                case "(", "[", "{": depth += 1
                case ")", "]", "}": depth -= 1
                // The second < of a shift cancels the first.
                case "<": angles += last == "<" ? -1 : 1
                case ">" where last != "-": angles = max(0, angles - 1)
                case "," where depth == 1 && angles == 0: commas += 1
                default: break
                }
                if depth == 0 { break }
                if !character.isWhitespace { isEmpty = false }
                last = character
            }
            return (match.1 ?? "init", isEmpty ? 0 : commas + 1)
        }
    }

    @Test func functionsTakeAtMostSixParameters() throws {
        for (path, text) in try DesignPageTests.sources() {
            for (name, count) in Self.functions(in: text) where count > Self.maximumParameters {
                Issue.record("\(path): \(name) takes \(count) parameters, and the maximum is \(Self.maximumParameters)")
            }
        }
    }

    @Test func parametersAreCounted() {
        let text = """
            func none() {}
            func two(_ a: (Int, Int), b: [Int: Int] = [1: 2, 3: 4]) {}
            func generic<A, B>(a: Result<A, B>, then: @escaping (A, B) -> Void, c: Int) {}
            final class Driver {
                struct Record {
                    init(a: Int) {}
                }
                init(a: Int = 1 << 2, b: Int, c: Int, d: Int) {}
            }
            """
        #expect(Self.functions(in: text).map(\.parameters) == [0, 2, 3, 1, 4])
    }
}
