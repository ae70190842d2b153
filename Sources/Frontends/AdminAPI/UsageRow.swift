/// What one key has used in one window under one plan. Times have the form of RFC 3339, in UTC.
package struct UsageRow: Codable, Equatable, Sendable {
    /// `\xff` stands for one byte.
    package var key: String
    @Nullable package var plan: String?
    package var per: String
    package var start: String
    /// The window's start to the nanosecond, if that differs. It tells the journal's lines of this window from others.
    package var exactStart: String?
    package var end: String
    /// It includes `fromCredits` and `overage`.
    package var used: Int64
    package var fromCredits: Int64 = 0
    /// The part of `used` that neither the quota nor credits have paid for.
    package var overage: Int64 = 0
    /// Nil if its plan has no quota with this period.
    @Nullable package var limit: Int64?
    /// Whether no call can change the figures any more.
    package var final: Bool = false

    /// Who reads a table. It decides which texts get an apostrophe before them.
    package enum Form: String, Sendable {
        /// A database or a script. Only formulas get one, in case somebody opens the file in a spreadsheet.
        case csv
        /// A spreadsheet, which would also change `007` or `3-4`.
        case spreadsheet
    }

    package static let heading: String = "key,plan,per,start,end,used,fromCredits,limit,final,overage"

    package init(key: String, per: String, start: String, end: String, used: Int64) {
        (_plan, _limit) = (Nullable(wrappedValue: nil), Nullable(wrappedValue: nil))
        (self.key, self.per, self.start, self.end, self.used) = (key, per, start, end, used)
    }

    /// Nodes of version 0.5 send no `overage`.
    package init(from decoder: any Decoder) throws {
        let fields: KeyedDecodingContainer<CodingKeys> = try decoder.container(keyedBy: CodingKeys.self)
        try self.init(
            key: fields.decode(String.self, forKey: .key), per: fields.decode(String.self, forKey: .per),
            start: fields.decode(String.self, forKey: .start), end: fields.decode(String.self, forKey: .end),
            used: fields.decode(Int64.self, forKey: .used))
        exactStart = try fields.decodeIfPresent(String.self, forKey: .exactStart)
        plan = try fields.decodeIfPresent(String.self, forKey: .plan)
        fromCredits = try fields.decode(Int64.self, forKey: .fromCredits)
        overage = try fields.decodeIfPresent(Int64.self, forKey: .overage) ?? 0
        limit = try fields.decodeIfPresent(Int64.self, forKey: .limit)
        self.final = try fields.decode(Bool.self, forKey: .final)
    }

    /// One line of CSV, with its line break.
    package func line(_ form: Form) -> String {
        "\(UsageRow.cell(key, form)),\(UsageRow.cell(plan ?? "", form)),\(per),\(start),\(end),\(used),"
            + "\(fromCredits),\(limit.map { String($0) } ?? ""),\(final),\(overage)\n"
    }

    /// A cell without the apostrophe that an export puts before such a text. Any other apostrophe is part of the text.
    package static func withoutApostrophe(_ cell: [UInt8]) -> [UInt8] {
        guard cell.first == UInt8(ascii: "'") else { return cell }
        let text = String(decoding: cell.dropFirst(), as: UTF8.self)
        // The first character may be a blank that was escaped.
        return needsApostrophe(text) || text.hasPrefix("\\x") ? Array(cell.dropFirst()) : cell
    }

    /// Text that neither a spreadsheet nor a terminal runs. Different keys keep different cells.
    package static func cell(_ text: String, _ form: Form) -> String {
        var cell: String = (form == .csv ? mayBeFormula(text) : needsApostrophe(text)) ? "'" : ""
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 0..<0x20, 0x7F..<0xA0, 0x2028...0x202E, 0x2066...0x2069, 0xFEFF:
                for byte in scalar.utf8 { cell += "\\x" + String(0x100 + Int(byte), radix: 16).dropFirst() }
            case 0x22: cell += "\"\""
            default: cell.unicodeScalars.append(scalar)
            }
        }
        let isPlain: Bool = text.utf8.allSatisfy { $0 < 0x80 && !"\",; ".utf8.contains($0) }
        return isPlain ? cell : "\"\(cell)\""
    }

    /// Beside a number, they make a date: `MAR1`, `1-Sept`.
    private static let months = Set(
        "january february march april may june july august september sept october november december".split(
            separator: " "
        ).flatMap { [String($0), String($0.prefix(3))] })

    /// Whether a spreadsheet could run it. A sign before digits only makes a number, such as a telephone's. A text's
    /// own apostrophe counts too, so that it is not taken for ours.
    private static func mayBeFormula(_ text: String) -> Bool {
        guard let first = text.unicodeScalars.first else { return false }
        if first == "+" || first == "-" { return !text.utf8.dropFirst().allSatisfy { $0 >= 0x30 && $0 <= 0x39 } }
        return "=@'＝＋－＠".unicodeScalars.contains(first) || first.properties.isWhitespace
    }

    /// Whether a spreadsheet would take it for a formula, or change it as a number or a date: `007`, `$5`, `3-4`.
    private static func needsApostrophe(_ text: String) -> Bool {
        guard let first = text.unicodeScalars.first else { return false }
        if mayBeFormula(text) || "+-.(#$€£¥".unicodeScalars.contains(first) { return true }
        let word: String = String(
            decoding: text.utf8.prefix(24).filter { !"0123456789 .,-/".utf8.contains($0) }, as: UTF8.self
        ).lowercased()
        if word.utf8.count == text.utf8.count { return word == "true" || word == "false" }
        if months.contains(word) { return true }
        guard ("0"..."9").contains(first) else { return false }
        let others: [UInt8] = text.utf8.filter { !(0x30...0x39).contains($0) }
        // Excel saves a number of 12 digits as 1.23457E+11.
        if others.isEmpty { return text.utf8.count > (first == "0" ? 1 : 11) }
        return others.count <= 2 && others.allSatisfy("eE.,+-/:%".utf8.contains) || hasThousands(text)
    }

    /// Whether it is a number with separators of thousands in some country, like the address `192.168.100.200`.
    private static func hasThousands(_ text: String) -> Bool {
        let separators: [UInt8] = text.utf8.filter { !(0x30...0x39).contains($0) }
        guard separators.allSatisfy(".,' ".utf8.contains) else { return false }
        let groups: [Substring.UTF8View] = text[...].utf8.split(omittingEmptySubsequences: false) {
            !(0x30...0x39).contains($0)
        }
        // The last separator may be the decimal one.
        return groups.dropFirst().dropLast(separators.first == separators.last ? 0 : 1).allSatisfy { $0.count >= 3 }
    }
}
