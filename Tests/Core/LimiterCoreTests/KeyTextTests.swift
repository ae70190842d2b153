import Testing

@testable import MillraceLimiterCore

@Suite struct KeyTextTests {
    @Test func textStaysAndOtherBytesAreEscaped() {
        for text in ["", "user:42", #"CORP\ann"#, "日本\n"] { #expect(KeyText.text(of: Array(text.utf8)) == text) }
        let marks = String(repeating: "\u{301}", count: 31)
        #expect(KeyText.text(of: Array(marks.utf8)) == String(repeating: #"\xcc\x81"#, count: 31))
        #expect(KeyText.text(of: [0x61, 0xFF, 1]) == #"a\xff\x01"#)
        #expect(KeyText.text(of: Array(#"\xff"#.utf8)) == #"\x5cxff"#)
    }

    @Test func everyKeyComesBackFromItsText() {
        let bytes = Array(#"\xfé"#.utf8) + [1]
        var keys: [[UInt8]] = [[]]
        for _ in 1...5 {
            keys = keys.flatMap { key in bytes.map { key + [$0] } }
            #expect(keys.first { KeyText.key(of: KeyText.text(of: $0)) != $0 } == nil)
        }
    }
}
