import Testing

/// Every public symbol of the libraries has a doc comment.
@Suite struct DocumentedTests {
    static let libraries = [
        "MillraceClient", "MillraceHummingbird", "MillraceOutgoing", "MillraceThrottled", "MillraceTLS", "Raft",
        "WriteAheadLog",
    ]

    @Test(arguments: libraries)
    func everyPublicSymbolIsDescribed(library: String) {
        var undescribed: [String] = []
        var symbols = 0
        for file in SourceFile.ofProduct where file.target == library {
            let lines = file.lines.map { $0.drop { $0 == " " } }
            for (number, line) in lines.enumerated() where DocumentedTests.isPublicSymbol(line) {
                symbols += 1
                let above = lines[..<number].last { !$0.hasPrefix("@") } ?? ""
                if !above.hasPrefix("///") { undescribed.append("\(file.path):\(number + 1): \(line)") }
            }
        }
        #expect(undescribed.isEmpty)
        #expect(symbols > 0, "the test has found nothing to look at in \(library)")
    }

    /// Symbols that implement a protocol of the standard library need no comment.
    private static func isPublicSymbol(_ line: Substring) -> Bool {
        guard line.has("public "), let start = line.firstRange(of: "public "), !line.hasPrefix("//"),
            !line.hasPrefix("import"),
            line[..<start.lowerBound].allSatisfy({ $0 != "\"" })
        else { return false }
        let words = line[start.upperBound...].split(separator: " ")
        guard words.first != "import", words.first != "extension" else { return false }
        return !["description:", "func ==", "func <", "func hash("].contains { line.contains($0) }
    }
}
