import MillraceLimiterCore

/// Reads single values, and reports those that are wrong.
extension RuleReader {
    /// The fields by name. Unknown and repeated fields are reported and skipped. Fields in `ignored` are skipped
    /// silently: nodes add them when they show a rule, and people send them back.
    package mutating func fields(
        of node: Document, path: String, known: [String], ignored: [String] = []
    ) -> [String: Document]? {
        guard case .map(let entries) = node.content else {
            report(
                node.position,
                "\(path): found \(node.summary); expected a mapping with \(known.joined(separator: ", "))")
            return nil
        }
        var fields: [String: Document] = [:]
        for entry in entries where !ignored.contains(entry.key) {
            guard known.contains(entry.key) else {
                reportUnknown(entry, in: node, path: path, known: known)
                continue
            }
            if fields.updateValue(entry.value, forKey: entry.key) != nil {
                report(entry.position, "\(path): field '\(entry.key)' is given twice: keep one")
            }
        }
        return fields
    }

    /// The fields that have a value. Generators write a null for what is not set, but so does a broken template.
    mutating func values(of node: Document, path: String, known: [String], ignored: [String] = []) -> [String:
        Document]?
    {
        // The API's schema has no nulls.
        guard !isJSON else { return fields(of: node, path: path, known: known, ignored: ignored) }
        for entry in node.entries where entry.value.isNull && known.contains(entry.key) {
            warn(entry.position, "\(path): field '\(entry.key)' has no value, and so no effect")
        }
        return fields(of: node, path: path, known: known, ignored: ignored)?.filter { !$0.value.isNull }
    }

    mutating func reportUnknown(_ entry: Document.Entry, in node: Document, path: String, known: [String]) {
        if known.contains("quota"), ["timeZone", "startDay", "startMonth"].contains(entry.key) {
            return report(
                entry.position,
                "\(path): field '\(entry.key)' belongs to a quota: write quota: {tokens: 10000, per: month, "
                    + "\(entry.key): \(Document.excerpt(entry.value.scalar ?? "…"))}")
        }
        if known == ["rules"], entry.key == "load" {
            return report(
                entry.position, "\(path): field 'load' belongs to a workload: copy 'rules' into a file of its own")
        }
        if problems.count < RuleFileError.maximumProblems {
            mistyped += NearestName.near(entry.key, among: known, limit: 1).map { (node.position, $0) }
        }
        report(
            entry.position,
            "\(path): unknown field '\(Document.excerpt(entry.key))'\(hint(entry.key, among: known)); allowed: "
                + known.joined(separator: ", "))
    }

    package func hint(_ name: String, among known: [String]) -> String {
        // Further problems are only counted.
        guard problems.count < RuleFileError.maximumProblems else { return "" }
        return NearestName.near(name, among: known, limit: 1).first.map { ": did you mean '\($0)'?" } ?? ""
    }

    /// The text of a value. In YAML it may have no quotes.
    package func text(_ node: Document) -> String? {
        switch node.content {
        case .text(let text): text
        case .bare(let text) where !isJSON && !Document.isNull(text): text
        default: nil
        }
    }

    package mutating func integer(
        _ node: Document, path: String, name: String, range: ClosedRange<Int64>
    ) -> Int64? {
        var found = node.summary
        if case .bare(let word) = node.content {
            if let number = WholeNumber(word) {
                if number.hasLeadingZero {
                    found += " (no leading zeros)"
                } else if range.contains(number.value) {
                    if number.looksGrouped {
                        warn(
                            node.position,
                            "\(path): field '\(name)': \(node.summary) counts as \(number.value): write "
                                + "\(number.value) or \(number.value)000")
                    }
                    return number.value
                }
            } else if !node.isNull {
                // Fractions are not needed: write 1.5 tokens per second as 3 tokens per 2 seconds.
                found += " (whole numbers in plain digits only)"
            }
        } else if case .text = node.content {
            found += " (numbers stand without quotes)"
        }
        report(
            node.position,
            "\(path): field '\(name)': found \(found); expected a whole number from \(range.lowerBound) to "
                + "\(range.upperBound)")
        return nil
    }

    package mutating func duration(
        _ node: Document, path: String, name: String, range: ClosedRange<Int64>, hint: ((Document) -> String)? = nil
    ) -> Int64? {
        let value = text(node).flatMap { DurationText.parse($0) }
        if let value, range.contains(value) { return value }
        let longest: String =
            range.upperBound == Period.lengths.upperBound ? "36 years" : DurationText.render(range.upperBound)
        let allowed: String = "from \(DurationText.render(range.lowerBound)) to \(longest)"
        report(
            node.position,
            value == nil
                ? "\(path): field '\(name)': found \(node.summary); expected \(DurationText.shape), \(allowed)"
                    + (hint ?? RuleReader.calendarHint)(node)
                : "\(path): field '\(name)': found \(node.summary); expected a duration \(allowed)")
        return nil
    }

    /// A percentage, such as `20%`.
    package mutating func percentage(
        _ node: Document, path: String, name: String, range: ClosedRange<Int>
    ) -> Int? {
        if let text = text(node), text.hasSuffix("%") {
            let digits = text.dropLast()
            if (1...4).contains(digits.utf8.count), digits == "0" || !digits.hasPrefix("0"),
                digits.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
                let percent = Int(digits), range.contains(percent)
            {
                return percent
            }
        }
        report(
            node.position,
            "\(path): field '\(name)': found \(node.summary); expected a whole percentage from \(range.lowerBound)% to "
                + "\(range.upperBound)%, such as 20%")
        return nil
    }

    /// The name in `{header: X-Api-Key}`; nil for anything else. ``Rule`` checks the name, and may quote it.
    func headerName(in node: Document) -> String? {
        guard node.fieldNames == ["header"], let name = node["header"].flatMap(text) else { return nil }
        return Document.printable(name, limit: 2 * KeySource.maximumHeaderLength)
    }

    mutating func flag(_ node: Document?, path: String, name: String) -> Bool? {
        guard let node else { return false }
        if case .bare(let word) = node.content, let flag = Document.flag(word) { return flag }
        report(node.position, "\(path): field '\(name)': found \(node.summary); expected true or false")
        return nil
    }
}
