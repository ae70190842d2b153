import Foundation
import Testing

@testable import millrace

/// How commands find a node, and what they say if they cannot.
@Suite struct ReachingTests {
    @Test(arguments: [
        ("10.0.0.1:80", "10.0.0.1:80"), ("http://127.0.0.1:8081/", "127.0.0.1:8081"), ("a", "a:8081"),
        ("HTTPS://a/?x#y", "https://a:443"), ("http://[::1]", "[::1]:80"), ("0.0.0.0:8080", "127.0.0.1:8080"),
        ("https://a:1/limits/", "https://a:1/limits"), ("a:1/v1/cluster", "a:1"),
        (" a:1, http://b:2 c:3,\r\n", "a:1 b:2 c:3"),
    ])
    func nodes(text: String, nodes: String) throws {
        #expect(try NodeURL.list(text, source: "--http").map(\.description).joined(separator: " ") == nodes)
    }

    @Test(arguments: [
        ("redis://a", "write http://"), (",", "name 1 to 64"), ("a:99999", "HOST:PORT"), ("1=a:7101", "--cluster"),
        ("http://ann:hunter2@a", "MILLRACE_TOKEN"), (String(repeating: "a,", count: 65), "name 1 to 64"),
    ])
    func wrongNodes(text: String, message: String) {
        let thrown = #expect(throws: (any Error).self) { try NodeURL.list(text, source: "MILLRACE_URL") }
        let error: String = thrown.map { "\($0)" } ?? ""
        #expect(error.hasPrefix("MILLRACE_URL: ") && error.contains(message) && !error.contains("hunter2"), "\(error)")
    }

    @Test func theFlagWinsOverTheVariables() {
        let both: [String: String] = ["MILLRACE_URL": "a", "MILLRACE_HTTP": "b"]
        #expect(Target.nodes(given: ["c", "d"], environment: both) == ("c,d", "--http"))
        #expect(Target.nodes(given: [], environment: both) == ("a", "MILLRACE_URL"))
        #expect(
            Target.nodes(given: [], environment: ["MILLRACE_URL": "", "MILLRACE_HTTP": "b"]) == ("b", "MILLRACE_HTTP"))
        #expect(Target.nodes(given: [], environment: [:]).text == "127.0.0.1:8081")
    }

    @Test func aCertificateOutsideItsDates() {
        let day: TimeInterval = 86_400
        let certificate = ServerCertificate(
            issuer: "CN=a", names: [], notBefore: Date(timeIntervalSince1970: day),
            notAfter: Date(timeIntervalSince1970: 2 * day))
        let problems: [String] = [0, 3].map {
            certificate.problem(
                isForAnotherName: false, host: "a", authority: nil, now: Date(timeIntervalSince1970: $0 * day))
        }
        #expect(
            problems == [
                "is not valid before 1970-01-02T00:00:00Z: check the clocks",
                "expired on 1970-01-03T00:00:00Z: renew it",
            ])
    }

    @Test(arguments: [
        ("stauts", "status"), ("rules aply -f x", "rules apply"), ("rule list", "rules"), ("members", "member"),
        ("apply -f x", "rules apply"), ("rules ls", "rules list"), ("member rm 2", "member remove"),
        ("version", "--version"),
    ])
    func mistypedCommands(line: String, meant: String) {
        let unknown = UnknownCommand(line.split(separator: " ").map(String.init), of: Millrace.self)
        #expect(unknown?.description.contains("Did you mean 'millrace \(meant)'") == true)
    }

    @Test(arguments: ["", "--version", "help rules", "rules", "rules get aply", "bench anything", "client-load"])
    func otherLinesAreLeftToTheParser(line: String) {
        #expect(UnknownCommand(line.split(separator: " ").map(String.init), of: Millrace.self) == nil)
    }
}
