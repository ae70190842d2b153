import Testing

/// A reader can keep about six things in mind at a time.
@Suite struct FunctionTests {
    static let maximumParameters = 6

    /// The functions of a source text, each with the number of its parameters. The initialisers of classes and
    /// actors count. Those of structs do not, because a record has one parameter for each field.
    static func functions(in text: String) -> [(name: Substring, parameters: Int)] {
        text.matches(of: #/(?:\bfunc ([^\s(<]+)| init\??)(?:<[^(]*>)?\(/#).compactMap { match in
            guard match.1 != nil || endsInClass(text[..<match.range.upperBound]) else { return nil }
            var depth = 1
            var commas = 0
            var isEmpty = true
            // Commas between < and > separate type arguments; the > of an arrow closes nothing.
            var (angles, last): (Int, Character) = (0, "(")
            for character in text[match.range.upperBound...] {
                switch character {
                case "(", "[", "{": depth += 1
                case ")", "]", "}": depth -= 1
                case "<": angles += 1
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

    /// Whether the last line of `text` declares a member of a class or an actor, judging by its indentation.
    private static func endsInClass(_ text: Substring) -> Bool {
        func indentation(_ line: Substring) -> Int { line.prefix { $0 == " " }.count }
        let lines = text.split(whereSeparator: \.isNewline)
        let depth = indentation(lines.last ?? "")
        let declaration = lines.last { indentation($0) < depth && $0.contains(where: \.isLetter) } ?? ""
        return declaration.split(whereSeparator: \.isWhitespace).contains { $0 == "class" || $0 == "actor" }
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
                init(a: Int, b: Int, c: Int, d: Int) {}
            }
            """
        #expect(Self.functions(in: text).map(\.parameters) == [0, 2, 3, 4])
    }
}
