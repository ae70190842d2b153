import MillraceFaultFiles
import MillraceRuleFiles
import MillraceSimulator

/// Reads and writes the field `expect` of a scenario.
enum ExpectationReader {
    private static let path: String = "field 'expect'"
    private static let counts: ClosedRange<Int64> = 0...1_000_000_000_000
    private static let wait: Measure = .time(0...2 * Scenario.maximumSeconds * Scenario.second)

    /// The expectations that have no problems.
    static func read(_ node: Document, reader: inout RuleReader) -> [Expectation] {
        let subjects: [Expectation.Subject] = Expectation.Subject.allCases
        guard let fields = reader.fields(of: node, path: path, known: subjects.map(\.rawValue)) else { return [] }
        return subjects.compactMap { subject in
            fields[subject.rawValue].flatMap { maximum($0, of: subject, &reader) }
                .map { Expectation(subject, atMost: $0) }
        }
    }

    /// The value of the field.
    static func text(of expectations: [Expectation]) -> String {
        let fields: [String] = expectations.map { expectation in
            let value: String =
                switch expectation.maximum {
                case .count(let count): "\(count)"
                case .perMillion(let part): DecimalText.text(part, places: 4) + "%"
                case .time(let time): wait.text(of: time)
                }
            return "\(expectation.subject.rawValue): \(value)"
        }
        return "{\(fields.joined(separator: ", "))}"
    }

    private static func maximum(_ node: Document, of subject: Expectation.Subject, _ reader: inout RuleReader)
        -> Expectation.Maximum?
    {
        let name: String = subject.rawValue
        switch subject {
        case .medianWait, .p99Wait, .longestWait:
            return wait.read(node, path: path, name: name, reader: &reader).map { .time($0) }
        case .failed, .wronglyRefused, .overLimit:
            guard let number = DecimalText(node.scalar ?? ""), number.unit == "%" else { break }
            if let part = number.times(10_000), (0...1_000_000).contains(part) { return .perMillion(part) }
            reader.report(
                node.position,
                "\(path): field '\(name)': found \(node.summary); expected a number of calls, or 0% to 100% of them in "
                    + "steps of 0.0001%")
            return nil
        case .wronglyBilled: break
        }
        return reader.integer(node, path: path, name: name, range: counts).map { .count($0) }
    }
}
