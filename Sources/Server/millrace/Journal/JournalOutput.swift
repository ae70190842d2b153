import Foundation
import MillraceAdminAPI
import MillraceRuleFiles
import MillraceTerminalOutput

/// One page of the journal, as `millrace journal` prints it.
///
/// Labels are copied from the answer's text. A `Dictionary` would keep only one of two labels whose names differ only
/// in how they compose an accent.
struct JournalOutput {
    /// A field of a JSON object, as the answer writes it. The name has no quotes.
    private struct Field {
        var name: [UInt8]
        var value: [UInt8]
    }

    let list: JournalList
    /// The length of the node's answer.
    let byteCount: Int
    /// The fields of each line.
    private var lines: [[Field]] = []

    static let heading: String =
        "cursor,number,at,kind,rule,key,id,labels,by,window,tokens,usedAfter,credits,creditsAfter,reason,erased,plan"
        + ",overage,fromCredits,limit"

    /// Reads the answer to `GET /v1/journal`.
    init(_ answer: Data) throws {
        (list, byteCount) = (try JSONDecoder().decode(JournalList.self, from: answer), answer.count)
        let bytes: [UInt8] = try Self.value(of: "lines", in: Self.fields(of: Array(answer))) ?? []
        var json = JSONScanner()
        try json.list(bytes.span, from: "[", to: "]") {
            (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            var fields: [Field] = try Self.fields(of: Self.nextValue(&json, body))
            for i in fields.indices where fields[i].value.first == UInt8(ascii: "{") {
                fields[i].value = Self.object(try Self.fields(of: fields[i].value))
            }
            lines.append(fields)
        }
    }

    /// One JSON object on each line.
    var json: Data { PrintableJSON.printable(Data(lines.flatMap { Self.object($0) + [0x0A] })) }

    /// The rows, without the heading.
    var csv: Data { Data(zip(list.lines, lines).map(Self.row).joined().utf8) }

    private static func row(_ line: JournalList.Line, _ fields: [Field]) -> String {
        let labels = String(
            decoding: PrintableJSON.printable(Data(value(of: "labels", in: fields) ?? [])), as: UTF8.self)
        let texts: [String?] = [line.at, line.kind, line.rule, line.key, line.id, labels, line.by, line.window]
        let figures: [Int64?] = [line.tokens, line.usedAfter, line.credits, line.creditsAfter]
        var cells: [String] = [line.cursor.visible, String(line.number)]
        cells += texts.map { UsageRow.cell($0 ?? "", .csv) }
        cells += figures.map { $0?.description ?? "" }
        cells += [UsageRow.cell(line.reason ?? "", .csv), line.erased == true ? "true" : ""]
        cells.append(UsageRow.cell(line.plan?.wrappedValue ?? "", .csv))
        cells += [line.overage, line.fromCredits, line.limit].map { $0?.description ?? "" }
        return cells.joined(separator: ",") + "\n"
    }

    /// The fields of an object, sorted by name, so that equal labels have equal texts.
    private static func fields(of object: [UInt8]) throws(ScanError) -> [Field] {
        var (json, fields): (JSONScanner, [Field]) = (JSONScanner(), [])
        try json.list(object.span, from: "{", to: "}") {
            (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let name: Range<Int> = try json.exactName(body).range
            fields.append(Field(name: Array(object[name]), value: try nextValue(&json, body)))
        }
        return fields.sorted { $0.name.lexicographicallyPrecedes($1.name) }
    }

    private static func nextValue(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> [UInt8] {
        let start: Int = json.offset
        try json.skipValue(body)
        return JSONScanner.Text(range: start..<json.offset).bytes(in: body)
    }

    private static func value(of name: String, in fields: [Field]) -> [UInt8]? {
        fields.first { $0.name.elementsEqual(name.utf8) }?.value
    }

    private static func object(_ fields: [Field]) -> [UInt8] {
        let members: [[UInt8]] = fields.map {
            Array([Array("\"".utf8), $0.name, Array("\":".utf8), $0.value].joined())
        }
        return Array("{".utf8) + Array(members.joined(separator: ",".utf8)) + Array("}".utf8)
    }
}
