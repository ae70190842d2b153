import Foundation
import TestSupport
import Testing

extension ClusterHarness.Node {
    /// Compares the journal with a fixture that has a release's own answer. Returns the kinds of that answer's lines.
    func expectJournal(toBeginAsIn fixture: String) throws -> [String] {
        func lines(_ data: Data) throws -> [NSDictionary] {
            let page = try JSONSerialization.jsonObject(with: data) as? [String: Any]
            return (page?["lines"] as? [[String: Any]] ?? []).map {
                NSDictionary(dictionary: $0.filter { $0.key != "cursor" })
            }
        }
        let old: [NSDictionary] = try lines(Data(contentsOf: Repository.file("Tests/Fixtures/\(fixture)")))
        #expect(try Array(lines(Data(get("/v1/journal").body.utf8)).prefix(old.count)) == old)
        return old.compactMap { $0["kind"] as? String }
    }
}
