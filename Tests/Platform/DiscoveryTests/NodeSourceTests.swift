import Foundation
import MillraceBasics
import Testing

@testable import MillraceDiscovery

@Suite("Where to find nodes, as a setting")
struct NodeSourceTests {
    @Test("It is a list of addresses, a service or a file")
    func good() throws {
        let list = try NodeSource(parsing: "one:7101,[::1]:7102")
        #expect(list == .addresses([Address(host: "one", port: 7101), Address(host: "::1", port: 7102)]))
        #expect(try NodeSource(parsing: " one:7101, [::1]:7102\n") == list)
        #expect(try NodeSource(parsing: "srv:_millrace._tcp.internal") == .service("_millrace._tcp.internal"))
        #expect(try NodeSource(parsing: "file:/etc/millrace/nodes") == .file("/etc/millrace/nodes"))
        for text in ["one:7101,[::1]:7102", "srv:a", "file:b"] {
            #expect(try NodeSource(parsing: text).description == text)
        }
    }

    @Test("A list of nodes may come from Windows")
    func windows() throws {
        let file: URL = FileManager.default.temporaryDirectory.appending(path: "millrace-\(UUID())")
        defer { try? FileManager.default.removeItem(at: file) }
        try Data("\u{FEFF}one:7101\r\ntwo:7101\r\n".utf8).write(to: file)
        #expect(try NodeFile.read(file.path).map(\.host) == ["one", "two"])
    }

    @Test("A mistake is explained", arguments: ["", "one", "one:0", "one:7101,two", "srv:", "file:"])
    func bad(text: String) {
        #expect(throws: DiscoveryError.self) { try NodeSource(parsing: text) }
    }
}
