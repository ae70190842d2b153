import NIOCore
import Testing

@testable import MillraceHTTPFrontend

@Suite struct TextBytesTests {
    @Test("A text keeps all its pieces, whether they fit its first capacity or not", arguments: 0...40)
    func grows(capacity: Int) {
        var text = TextBytes(capacity: capacity)
        var tail = TextBytes(capacity: 1)
        text += ""
        text.add("rule=", quoted: "größe")
        text.add(";q=", 1_200)
        tail += " and a piece that is too long for a small string"
        text += tail
        let (string, buffer) = (text.string, text.buffer)
        #expect(string == #"rule="größe";q=1200 and a piece that is too long for a small string"#)
        #expect(String(buffer: buffer) == string)
    }

    @Test("Numbers are decimal", arguments: [0, 9, 10, 99, 100, -1, -10, Int64.max, Int64.min])
    func writes(number: Int64) {
        var text = TextBytes(capacity: 0)
        text += number
        let string = text.string
        #expect(string == String(number))
    }
}
