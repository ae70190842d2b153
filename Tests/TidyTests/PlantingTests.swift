import Testing

@testable import MillraceMutants

/// Planting bugs into a copy of the sources, and the errors if one does not fit.
@Suite struct PlantingTests {
    private static let file = "Sources/Core/Some/File.swift"
    private static let source = """
        func grant() {
            guard free || vote == sender,
                isUpToDate else { return }
            count += 1
            count += 1
            send(.granted)
        }
        """

    private func planting(_ edits: Edit...) -> Planting {
        let bugs = edits.enumerated().map { Mutant("some.bug-\($0.offset)", "", $0.element) }
        return Planting(bugs) { $0 == PlantingTests.file ? PlantingTests.source : nil }
    }

    @Test func anExpressionIsFoundAcrossLinesAndGetsASwitch() throws {
        let planting = planting(
            .expression("free || vote==sender", becomes: "true", in: PlantingTests.file),
            .expression("free || vote == sender", becomes: "free", in: PlantingTests.file))
        #expect(planting.problems.isEmpty)
        let files = planting.files()
        #expect(files.map(\.path) == [PlantingTests.file, "Sources/Core/Some/IsPlanted.swift"])
        #expect(files[0].text.contains("(isPlanted(0) ? (true) : isPlanted(1) ? (free) : (free || vote == sender)),"))
    }

    @Test func statementsAreReplacedOrAddedBehindASwitch() {
        let planting = planting(
            .remove("send(.granted)", in: PlantingTests.file),
            .insert("return", before: "send(.granted)", in: PlantingTests.file))
        let text = planting.files()[0].text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(text.contains("if isPlanted(1) { return } if isPlanted(0) { } else { send(.granted) } }"))
    }

    @Test func aTextThatIsGoneIsReportedWithItsBugAndFile() throws {
        let problem = try #require(planting(.remove("refuse()", in: PlantingTests.file)).problems.first)
        #expect(problem.contains("some.bug-0") && problem.contains("0 times in \(PlantingTests.file)"))
        #expect(problem.contains("refuse()") && problem.contains("find the place that now does the same"))
    }

    @Test func aTextThatOccursTwiceNeedsAContext() throws {
        let problem = try #require(planting(.remove("count += 1", in: PlantingTests.file)).problems.first)
        #expect(problem.contains("2 times") && problem.contains("`within:`"))
        let clear = Edit.remove("count += 1", within: "count += 1 send(.granted)", in: PlantingTests.file)
        #expect(planting(clear).problems.isEmpty)
    }

    @Test func anArgumentIsReplacedWithoutItsLabel() throws {
        let labelled = Edit.expression("free: true", becomes: "free: false", in: "A.swift")
        let planting = Planting([Mutant("some.bug", "", labelled)]) { _ in "grant(free: true)" }
        #expect(try #require(planting.problems.first).contains("Replace only the value"))
    }

    /// The copy would not compile.
    @Test(arguments: [("time", 1), ("quest.time", 1), ("request.ti", 1), ("request.time", 0), ("last", 0)])
    func aNameIsReplacedWhole(original: String, problems: Int) {
        let edit = Edit.expression(original, becomes: "0", in: "A.swift")
        let planting = Planting([Mutant("some.bug", "", edit)]) { _ in "wait(request.time, in: 0...last)" }
        #expect(planting.problems.count == problems)
    }

    @Test func aMissingFileAndOverlappingBugsAreReported() {
        #expect(planting(.remove("x", in: "Sources/Gone.swift")).problems.first?.contains("no file") == true)
        let overlapping = planting(
            .expression("free || vote == sender", becomes: "true", in: PlantingTests.file),
            .expression("vote == sender", becomes: "true", in: PlantingTests.file))
        #expect(overlapping.problems.first?.contains("overlapping") == true)
    }
}
