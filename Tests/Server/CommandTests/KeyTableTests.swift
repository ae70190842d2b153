import Testing

@testable import millrace

/// Tables that could be misread without anybody noticing.
struct KeyTableTests {
    @Test(arguments: [
        "voilà\u{A0},pro", "\u{200B}voilà\u{202F} ,\u{3000}pro", "key\u{A0},\tplan\n\u{A0}\"voilà\"\u{A0},\tpro",
        "key;plan;price, net\nvoilà;pro;1,50", "key,plan,a;b\nvoilà,pro,c", "n\tkey\tplan\ta, b\n\tvoilà\tpro\t",
    ])
    func blanksAndOtherSeparatorsChangeNothing(text: String) throws {
        let rows: [KeyTable.Row] = try KeyTable(text).rows
        #expect(rows.map(\.key) == [Array("voilà".utf8)] && rows.map(\.plan) == ["pro"])
    }

    @Test func blanksInQuotesAreNoticed() throws {
        let table = try KeyTable("\"a b\",pro\n\"a\u{A0}\",pro\n\"\u{200B}a\",pro\nvoilà ,pro")
        #expect(table.rowsWithBlanks.map(\.line) == [2, 3])
    }

    @Test func aRowOfSumsIsNoticed() throws {
        #expect(try KeyTable("key,used\na,1\nb,2\nTotal,3").rowOfSums?.line == 4)
        #expect(try KeyTable("key,used\ntotal,1\nb,2").rowOfSums == nil)
    }

    @Test func roundedKeysAreNoticed() throws {
        let table = try KeyTable("key;plan\n1.23457E+19;pro\n1,2E+11;pro\n1E5;pro\na+b;pro")
        #expect(table.rowsWithRoundedKeys.map(\.line) == [2, 3])
    }

    @Test func aNamedColumnMustExistOnce() {
        func message(_ text: String, key: String? = nil, plan: String? = nil) -> String {
            #expect(throws: CSVReader.Fault.self) { try KeyTable(text, keyColumn: key, planColumn: plan) }?.message
                ?? ""
        }
        #expect(message("name,plan\na,pro", key: "api_key").contains("no column 'api_key'"))
        #expect(message("a,pro", plan: "tier").contains("no column 'tier'"))
        #expect(message("tier,id\npro,a", key: "id").contains("no column 'plan'"))
        #expect(message("key,plan,Plan\na,free,pro").contains("two columns are called 'plan'"))
    }
}
