/// Plants bugs into the text of source files: each edit gets a switch, `isPlanted(7)`, where 7 is the number of its
/// bug.
package struct Planting {
    /// One edit at its place in a file.
    private struct Change {
        var bug: Int
        var edit: Edit
        var place: Range<Int>
    }

    /// What is wrong with the edits, and how to fix it. Empty if all of them can be applied.
    package private(set) var problems: [String] = []
    private var sources: [String: SourceText] = [:]
    private var changes: [String: [Change]] = [:]

    /// `read` returns the text of a file, given its path relative to the repository root; nil if there is none.
    package init(_ bugs: [Mutant] = Mutant.all, read: (_ path: String) throws -> String?) rethrows {
        for (number, bug) in bugs.enumerated() {
            for edit in bug.edits {
                if sources[edit.file] == nil {
                    guard let text = try read(edit.file) else {
                        problems.append(
                            "\(bug.name): there is no file \(edit.file). Correct its path in Simulations/Tools/Mutants."
                        )
                        continue
                    }
                    sources[edit.file] = SourceText(text)
                }
                add(edit, of: bug, number: number, to: sources[edit.file]!)
            }
        }
        for file in changes.keys.sorted() { checkOverlaps(in: file, bugs: bugs) }
    }

    private mutating func add(_ edit: Edit, of bug: Mutant, number: Int, to source: SourceText) {
        if edit.kind == .expression, edit.original.prefixMatch(of: #/\w+:/#) != nil {
            problems.append(
                "\(bug.name): '\(edit.original)' is an argument with its label. Replace only the value, and name the call in "
                    + "`within:`.")
        }
        var part: Range<Int>?
        if let context = edit.within {
            let places = source.places(of: context)
            guard places.count == 1 else { return report(context, of: bug, in: edit.file, places.count) }
            part = places[0]
        }
        let places = source.places(of: edit.original, within: part)
        guard places.count == 1 else { return report(edit.original, of: bug, in: edit.file, places.count) }
        if edit.kind != .insertion, source.splitsName(places[0]) {
            problems.append("\(bug.name): '\(edit.original)' begins or ends inside a name. Replace the whole name.")
        }
        let place = edit.kind == .insertion ? places[0].lowerBound..<places[0].lowerBound : places[0]
        changes[edit.file, default: []].append(Change(bug: number, edit: edit, place: place))
    }

    private mutating func report(_ text: String, of bug: Mutant, in file: String, _ count: Int) {
        let advice =
            count == 0
            ? "If the code was rewritten, find the place that now does the same, and put its text into Simulations/Tools/Mutants."
            : "Add `within:` to the edit in Simulations/Tools/Mutants, with a longer text that occurs only once."
        problems.append(
            "\(bug.name): this text occurs \(count) times in \(file), and should occur once:\n\(text)\n\(advice)")
    }

    /// Two bugs may change exactly the same text, but their edits must not partly overlap.
    private mutating func checkOverlaps(in file: String, bugs: [Mutant]) {
        changes[file]!.sort { ($0.place.lowerBound, $0.place.upperBound) < ($1.place.lowerBound, $1.place.upperBound) }
        for (one, next) in zip(changes[file]!, changes[file]!.dropFirst())
        where next.place.lowerBound < one.place.upperBound
            && (one.place != next.place || one.edit.kind != next.edit.kind)
        {
            problems.append(
                "\(bugs[one.bug].name) and \(bugs[next.bug].name) change overlapping parts of \(file). Let both replace "
                    + "the same text, or shorten one of them in Simulations/Tools/Mutants.")
        }
    }

    /// The new text of all files that change, and for each of their modules a file that declares the switch.
    package func files() -> [(path: String, text: String)] {
        precondition(problems.isEmpty, "these edits cannot be applied: \(problems)")
        var files = changes.keys.sorted().map { (path: $0, text: planted(changes[$0]!, into: sources[$0]!)) }
        let modules = Set(changes.keys.map { $0.split(separator: "/").prefix(3).joined(separator: "/") })
        files += modules.sorted().map { (path: "\($0)/IsPlanted.swift", text: Planting.declaration) }
        return files
    }

    private func planted(_ changes: [Change], into source: SourceText) -> String {
        var text = ""
        var end = 0
        var rest = changes[...]
        while let first = rest.first {
            let same = rest.prefix { $0.place == first.place }
            rest = rest.dropFirst(same.count)
            text += source[end..<first.place.lowerBound]
            text += Planting.switched(Array(same), original: source[first.place])
            end = first.place.upperBound
        }
        return text + source[end..<source.bytes.count]
    }

    /// The code that runs the active bug's replacement, or the original if no bug is active here.
    private static func switched(_ changes: [Change], original: String) -> String {
        switch changes[0].edit.kind {
        case .expression:
            "(" + changes.map { "isPlanted(\($0.bug)) ? (\($0.edit.replacement)) : " }.joined() + "(\(original)))"
        case .statements:
            changes.map { "if isPlanted(\($0.bug)) {\n\($0.edit.replacement)\n} else " }.joined() + "{\n\(original)\n}"
        case .insertion:
            changes.map { "if isPlanted(\($0.bug)) {\n\($0.edit.replacement)\n}\n" }.joined()
        }
    }

    /// The environment variable with the number of the bug that a process turns on.
    package static let variable = "MILLRACE_PLANTED"

    private static let declaration = """
        import Foundation

        private let planted = Int(ProcessInfo.processInfo.environment["\(variable)"] ?? "") ?? -1

        @usableFromInline func isPlanted(_ bug: Int) -> Bool { bug == planted }

        """
}
