import Foundation
import MillraceBasics
import MillracePeerTransport
import MillraceWire
import NIOCore
import NIOPosix
import Synchronization

@testable import MillracePeerSecurity

/// One process of a node, with its signed messages to and from one other node.
///
/// `@unchecked Sendable`: the session is used on its loop only.
final class RelayedProcess: @unchecked Sendable {
    private static let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()

    private static let start = Date()
    /// The right time. Every look at a clock takes ten microseconds, however fast the machine is.
    private static let looks = Atomic(0)
    /// How far this process's clock is ahead of the right time, in seconds.
    private let lead = Mutex(0.0)
    private var session: SignedRelaySession!

    /// - Parameters:
    ///   - ends: the process's own node, and the other one.
    ///   - lead: see ``lead``.
    init(_ ends: (UInt32, UInt32), incarnation: UInt64, _ identity: TLSIdentity, lead: Double = 0) {
        self.lead.withLock { $0 = lead }
        session = SignedRelaySession(
            RelayEnds(node: NodeID(ends.0), incarnation: incarnation, peer: NodeID(ends.1)), identity: identity,
            loop: Self.loop, clock: { [unowned self] in self.now })
    }

    private var now: Date {
        let looks = Self.looks.add(1, ordering: .relaxed).newValue
        return Self.start + Double(looks) / 100_000 + lead.withLock { $0 }
    }

    func set(lead: Double) { self.lead.withLock { $0 = lead } }

    func sign(_ text: String) async throws -> [UInt8] {
        try await Self.loop.submit { self.session.sign(Array(text.utf8)) }.get()
    }

    /// The text of a message from the other node; or `ignored`, or `refused` with the reason.
    func open(_ signed: [UInt8], at host: String = "localhost") async throws -> String {
        while true {
            let (text, check) = try await Self.loop.submit { () -> (String, EventLoopFuture<Void>?) in
                switch self.session.open(signed[...], at: host) {
                case .message(let message): (String(decoding: message, as: UTF8.self), nil)
                case .later(let check): ("", check)
                case .ignored: ("ignored", nil)
                case .refused(let reason): ("refused: \(reason)", nil)
                }
            }.get()
            guard let check else { return text }
            try await check.get()
        }
    }

    /// Opens several messages at once. Returns which of them had to wait for a check of the certificate.
    func openAtOnce(_ messages: [[UInt8]]) async throws -> [Bool] {
        try await Self.loop.submit {
            messages.map { if case .later = self.session.open($0[...], at: "localhost") { true } else { false } }
        }.get()
    }
}
