import Crypto
import Foundation
import MillraceBasics
import MillracePeerTransport
import NIOCore

/// Signs what this node sends to one other node through relays, and checks what comes back.
///
/// A message is accepted once, and only by the process that it was meant for. So its timestamp must be later than all
/// earlier ones from its origin. It must also name this process, or be newer than the start of this process. The latter
/// lets nodes talk before they have met. If their clocks differ, that may fail until the first message in the other
/// direction has named its process.
final class SignedRelaySession: RelaySession {
    private let ends: RelayEnds
    private let identity: TLSIdentity
    private let loop: any EventLoop
    private let clock: @Sendable () -> Date
    private let started: UInt64

    // What this node sends.
    private var lastSent: UInt64 = 0
    /// When this node's credential was last sent, and which one.
    private var introduction: (time: Date, authority: RelayAuthority)?

    // What the other node sends.
    private var lastReceived: UInt64 = 0
    /// The process that has sent the last good message; 0 if there was none.
    private var process: UInt64 = 0
    private var credential: CheckedCredential?
    /// The last credential that was checked. It belongs to the other node only if a message with a good signature came
    /// with it.
    private var newest: CheckedCredential?
    private var check: EventLoopFuture<Void>?
    private var waitingBytes = 0

    /// How often a credential accompanies a message. The other node may have been restarted in the meantime.
    static let introductionInterval = 0.1
    /// The maximum number of bytes that wait until the other node's certificate is checked.
    static let maximumWaitingBytes = 1 << 20

    init(_ ends: RelayEnds, identity: TLSIdentity, loop: any EventLoop, clock: @escaping @Sendable () -> Date) {
        self.ends = ends
        self.identity = identity
        self.loop = loop
        self.clock = clock
        started = clock().microseconds
    }

    // MARK: Sending

    func sign(_ message: [UInt8]) -> [UInt8] {
        let now = clock()
        lastSent = max(lastSent + 1, now.microseconds)
        var signed = SignedMessage(
            incarnation: ends.incarnation, addressee: process, time: lastSent, message: message[...])
        let authority = identity.relayAuthority
        if mustIntroduce(by: authority, at: now) {
            introduction = (now, authority)
            signed.credential = authority.credential[...]
        }
        // Only keys in hardware can fail. If this one did, the other node would refuse the message.
        let signature = try? identity.relayKey.signature(for: signed.signedBytes((ends.node, ends.peer)))
        signed.signature = ArraySlice(signature ?? Data(count: SignedMessage.signatureBytes))
        return signed.encoded()
    }

    private func mustIntroduce(by authority: RelayAuthority, at now: Date) -> Bool {
        guard let introduction, introduction.authority === authority else { return true }
        // The clock may have been set back.
        return abs(now.timeIntervalSince(introduction.time)) >= Self.introductionInterval
    }

    // MARK: Receiving

    func open(_ bytes: ArraySlice<UInt8>, at host: String) -> RelayOpening {
        do throws(RelayFault) {
            let signed = try SignedMessage.read(bytes)
            guard signed.time > lastReceived else {
                // Messages may overtake each other when the route changes.
                guard signed.incarnation == process else { throw .outdated }
                return .ignored
            }
            guard signed.addressee == ends.incarnation || signed.time > started else { return .ignored }
            let authority = identity.relayAuthority
            let own = signed.incarnation == process ? credential?.credential : nil
            let encoded = signed.credential.isEmpty ? own : Array(signed.credential)
            guard
                let credential = [credential, newest].lazy.compactMap({ $0 }).first(where: {
                    $0.credential == encoded && $0.isValid(at: host, authority)
                })
            else {
                return wait(for: encoded, at: host, authority, bytes: bytes.count)
            }
            let key = try credential.result.get()
            guard key.expires > clock() else {
                throw RelayFault("its certificate expired on \(key.expires): renew it")
            }
            guard key.key.isValidSignature(signed.signature, for: signed.signedBytes((ends.peer, ends.node))) else {
                throw .forged
            }
            self.credential = credential
            // A new process does not know this node's credential.
            if process != signed.incarnation { introduction = nil }
            process = signed.incarnation
            lastReceived = signed.time
            return .message(signed.message)
        } catch {
            return .refused("\(error)")
        }
    }

    /// Starts checking a message's credential. Messages of a new process without one wait for a check that is already
    /// under way, because it is probably theirs.
    private func wait(
        for credential: [UInt8]?, at host: String, _ authority: RelayAuthority, bytes: Int
    ) -> RelayOpening {
        if check == nil, let credential {
            check = loop.makeFutureWithTask { await authority.check(credential, ofNodeAt: host) }
                .assumeIsolated().map { [self] result in
                    newest = result
                    check = nil
                    waitingBytes = 0
                }.nonisolated()
        }
        guard let check, waitingBytes + bytes <= Self.maximumWaitingBytes else { return .ignored }
        waitingBytes += bytes
        return .later(check)
    }
}

extension Date {
    /// Since 1970; 0 for earlier times.
    fileprivate var microseconds: UInt64 { UInt64(max(0, timeIntervalSince1970) * 1_000_000) }
}
