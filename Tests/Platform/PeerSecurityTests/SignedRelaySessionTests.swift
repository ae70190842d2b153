import Foundation
import MillraceBasics
import MillracePeerTransport
import Testing

@testable import MillracePeerSecurity

/// Node 2 and node 3 talk through node 1, which may do with their messages what it likes.
@Suite("Signed messages through a third node")
final class SignedRelaySessionTests {
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-relay-\(UUID())")
    private let authority: ThrowawayAuthority

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        authority = try ThrowawayAuthority()
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    /// A node's files, with a certificate for localhost if there is no other.
    private func identity(_ made: ThrowawayAuthority.Made? = nil, trusting pem: String? = nil) throws -> TLSIdentity {
        func write(_ text: String) throws -> String {
            let file = folder.appendingPathComponent("\(UUID())")
            try Data(text.utf8).write(to: file)
            return file.path
        }
        let made = try made ?? authority.make()
        return try TLSIdentity(
            TLSFiles(
                certificate: try write(made.certificate), key: try write(made.key),
                authority: try write(pem ?? authority.pem)),
            now: Date(timeIntervalSinceNow: -3_000))
    }

    /// Processes of node 2 and node 3 that have not met yet.
    private func pair() throws -> (two: RelayedProcess, three: RelayedProcess) {
        (
            RelayedProcess((2, 3), incarnation: 20, try identity()),
            RelayedProcess((3, 2), incarnation: 30, try identity())
        )
    }

    @Test("Two nodes that have never met understand each other from the first message on")
    func firstContact() async throws {
        let (two, three) = try pair()
        #expect(try await three.open(two.sign("hello")) == "hello")
        #expect(try await three.open(two.sign("again")) == "again")
        #expect(try await two.open(three.sign("answer")) == "answer")
        #expect(try await three.open(two.sign("")) == "")
    }

    @Test("Whatever the relaying node changes, the message is not delivered")
    func tampering() async throws {
        let (two, three) = try pair()
        #expect(try await three.open(two.sign("first")) == "first")
        // This one comes without a credential.
        let signed = try await two.sign("pay 10")
        #expect(signed.count == SignedMessage.overheadBytes + 6)
        for place in signed.indices {
            var changed = signed
            changed[place] ^= 1
            let result = try await three.open(changed)
            #expect(result == "ignored" || result.hasPrefix("refused"), "byte \(place): \(result)")
        }
        for length in signed.indices {
            #expect(try await three.open(Array(signed.prefix(length))).hasPrefix("refused"), "\(length) bytes")
        }
        #expect(try await three.open(signed) == "pay 10", "nothing of this has done any harm")
    }

    @Test("A changed credential is refused")
    func tamperingWithCredentials() async throws {
        let (two, three) = try pair()
        let start = SignedMessage.overheadBytes - SignedMessage.signatureBytes
        let count = try SignedMessage.read(try await two.sign("")[...]).credential.count
        var accepted: [Int] = []
        for place in start..<start + count {
            // The next credential is due.
            two.set(lead: Double(place))
            var changed = try await two.sign("hello")
            changed[place] ^= 1
            if try await !three.open(changed).hasPrefix("refused") { accepted.append(place) }
        }
        // The only bit that may change says how many bits of the certificate's own signature count.
        #expect(accepted.count <= 1, "\(accepted)")
    }

    @Test("A message counts once, and none that is older than the last one")
    func repetition() async throws {
        let (two, three) = try pair()
        let signed = [try await two.sign("a"), try await two.sign("b"), try await two.sign("c")]
        #expect(try await three.open(signed[0]) == "a")
        #expect(try await three.open(signed[0]) == "ignored")
        #expect(try await three.open(signed[2]) == "c")
        #expect(try await three.open(signed[1]) == "ignored")
    }

    @Test("A restarted node takes no messages that were made for the earlier process, and new ones at once")
    func restartedDestination() async throws {
        let (two, three) = try pair()
        let recorded = [try await two.sign("old"), try await two.sign("older")]
        #expect(try await three.open(recorded[0]) == "old")
        #expect(try await two.open(three.sign("hi")) == "hi")
        let named = try await two.sign("for the earlier process")
        let restarted = RelayedProcess((3, 2), incarnation: 31, try identity())
        for message in recorded + [named] { #expect(try await restarted.open(message) == "ignored") }
        #expect(try await two.open(restarted.sign("I am back")) == "I am back")
        #expect(try await restarted.open(two.sign("welcome")) == "welcome")
    }

    @Test("After a restart, the messages of the earlier process are refused, also those that were held back")
    func restartedOrigin() async throws {
        let (two, three) = try pair()
        let heldBack = try await two.sign("vote for me")
        let restarted = RelayedProcess((2, 3), incarnation: 21, try identity())
        #expect(try await three.open(restarted.sign("I am back")) == "I am back")
        #expect(try await three.open(heldBack).contains("somebody is replaying old messages"))
    }

    @Test("If a node's clock is an hour behind, a restarted one understands it once it has spoken itself")
    func differentClocks() async throws {
        let three = RelayedProcess((3, 2), incarnation: 30, try identity())
        let two = RelayedProcess((2, 3), incarnation: 20, try identity(), lead: -3_600)
        #expect(try await three.open(two.sign("hello")) == "ignored")
        #expect(try await two.open(three.sign("who is there?")) == "who is there?")
        // The first credential got lost, so the next one is due.
        two.set(lead: -3_599)
        #expect(try await three.open(two.sign("me")) == "me")
        // Putting the clock back does not stop the conversation, nor the credentials.
        two.set(lead: -7_200)
        #expect(try await three.open(two.sign("still me")) == "still me")
    }

    @Test("A message for one node is none for another, and nobody can send it back")
    func otherEnds() async throws {
        let (two, three) = try pair()
        let four = RelayedProcess((4, 2), incarnation: 40, try identity())
        let signed = try await two.sign("for node 3")
        #expect(try await four.open(signed).contains("the signature is wrong"))
        #expect(try await two.open(signed).contains("the signature is wrong"))
        #expect(try await three.open(signed) == "for node 3")
    }

    enum Forger: CaseIterable { case stranger, expired, otherNode, thief, unsigned }

    @Test("Who cannot prove to be the origin is refused with the reason", arguments: Forger.allCases)
    func forgers(_ forger: Forger) async throws {
        let (two, three) = try pair()
        let (bytes, reason): ([UInt8], String)
        switch forger {
        case .stranger:
            let stranger = RelayedProcess((2, 3), incarnation: 9, try identity(ThrowawayAuthority().make()))
            (bytes, reason) = (try await stranger.sign("x"), "was not issued by the authority of --tls-ca")
        case .expired:
            let late = RelayedProcess((2, 3), incarnation: 9, try identity(authority.make(lasting: -60)))
            (bytes, reason) = (try await late.sign("x"), "expired on")
        case .otherNode:
            let made = try authority.make(for: ["node-1"], addresses: [])
            let relaying = RelayedProcess((2, 3), incarnation: 9, try identity(made))
            (bytes, reason) = (try await relaying.sign("x"), "its certificate is for node-1, not for 'localhost'")
        case .thief:
            // It has the credential, but not the key.
            let stolen = try SignedMessage.read(try await two.sign("x")[...]).credential
            let thief = RelayedProcess((2, 3), incarnation: 9, try identity())
            var signed = try SignedMessage.read(try await thief.sign("x")[...])
            signed.credential = stolen
            (bytes, reason) = (signed.encoded(), "the signature is wrong")
        case .unsigned: (bytes, reason) = ([2, 1, 0], "it is not signed")
        }
        let result = try await three.open(bytes)
        #expect(result.hasPrefix("refused") && result.contains(reason), "\(result)")
        // By now, its next credential is due.
        two.set(lead: 1)
        #expect(try await three.open(two.sign("the real one")) == "the real one")
    }

    @Test("A certificate that expires ends the conversation, and a renewed one continues it")
    func expiry() async throws {
        let short = try authority.make(lasting: 600)
        let renewable = try identity(short)
        let two = RelayedProcess((2, 3), incarnation: 20, renewable)
        let three = RelayedProcess((3, 2), incarnation: 30, try identity())
        #expect(try await three.open(two.sign("in time")) == "in time")
        // The test's clock stands almost still from the first test on, so it may be minutes behind the certificate.
        three.set(lead: 86_400)
        #expect(try await three.open(two.sign("too late")).contains("its certificate expired on"))
        let new = try authority.make()
        try Data(new.certificate.utf8).write(to: URL(fileURLWithPath: renewable.files.certificate))
        try Data(new.key.utf8).write(to: URL(fileURLWithPath: renewable.files.key))
        guard case .replaced = await renewable.reload(host: "localhost") else {
            return #expect(Bool(false), "the files are new")
        }
        #expect(try await three.open(two.sign("renewed")) == "renewed")
    }

    @Test("While a certificate is checked, a limited number of bytes waits")
    func waiting() async throws {
        let (two, three) = try pair()
        let signed = try await two.sign("")
        func later(_ count: Int) async throws -> [UInt8] {
            try await two.sign(String(repeating: "x", count: count - SignedMessage.overheadBytes))
        }
        let rest = SignedRelaySession.maximumWaitingBytes - signed.count
        let messages = [signed, try await later(rest), try await later(100)]
        #expect(messages.map(\.count).prefix(2).reduce(0, +) == SignedRelaySession.maximumWaitingBytes)
        #expect(try await three.openAtOnce(messages) == [true, true, false])
    }
}
