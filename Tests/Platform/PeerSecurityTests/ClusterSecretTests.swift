import MillracePeerSecurity
import Testing

@Suite("Secret files")
struct ClusterSecretTests {
    @Test("A secret survives the trip through a file; comments, spaces and empty lines are ignored")
    func file() throws {
        let (old, new) = (ClusterSecret.random(), ClusterSecret.random())
        #expect(old != new)
        #expect(try ClusterSecret.read("# the next one\r\n\(new.line)\r\n\n  \(old.line) \n") == [new, old])
    }

    @Test("A file without a secret, with a damaged one or with too many is refused, and the message does not repeat it")
    func badFiles() throws {
        let line = ClusterSecret.random().line
        let most = String(repeating: line + "\n", count: ClusterSecret.maximumSecrets)
        #expect(try ClusterSecret.read(most).count == ClusterSecret.maximumSecrets)
        for text in ["", "# nothing", "password", String(line.dropLast(4)), line + "AAAA", most + line] {
            let error = #expect(throws: InvalidSecret.self) { try ClusterSecret.read(text) }
            #expect(error?.description.contains(line.suffix(20)) == false, "\(text)")
            #expect(error?.description.contains("password") == false)
        }
    }
}
