import MillraceHolders
import MillraceLimiterCore
import MillracePeerTransport
import NIOCore

/// The rules as embedded clients get them. All clients share one copy of the bytes, whenever they connect.
struct EncodedRules {
    /// What a client knows, from the newest to the oldest. It would take anything else for a malformed message.
    enum Dialect: Int, CaseIterable {
        case current
        /// No `journal` or `notifyAtCredits`.
        case withoutJournal
        /// All rates seem to be at the owners. The node brings those of moved rules to the log.
        case withoutHomes
        /// No sliding quotas, quotas of 0, credits or terms of keys.
        case withoutBilling
        /// No quotas, plans or blocks. The node decides the requests of rules that have them.
        case withoutAccounts
        /// No trial rules either.
        case withoutTrials
        /// Release d699631, which has no limits of concurrency either.
        case firstRelease

        init(of client: UInt64, at transport: PeerTransport) {
            if transport.knowsHomes(client: client) {
                self = transport.knowsReservedTokens(client: client) ? .current : .withoutJournal
            } else if transport.knowsAccounts(client: client) {
                self = transport.knowsBilling(client: client) ? .withoutHomes : .withoutBilling
            } else if transport.isOfFirstRelease(client: client) {
                self = .firstRelease
            } else {
                self = transport.isOlder(client: client) ? .withoutTrials : .withoutAccounts
            }
        }

        /// Any message but the rules, as such a client can read it; nil if it is of no use there.
        func known(of message: ClientMessage) -> ClientMessage? {
            switch self {
            case .current: message
            case .withoutJournal: message.inProtocol5
            case .withoutHomes: message.inProtocol5.inProtocol4
            case .withoutBilling: message.inProtocol5.inProtocol4.inFormat11
            case .withoutAccounts, .withoutTrials, .firstRelease: message.needsAccounts ? nil : message
            }
        }

        /// Takes out of the rules of the next newer dialect what this one does not know.
        fileprivate func known(of rules: [VersionedRule]) -> [VersionedRule] {
            switch self {
            case .current: rules
            case .withoutJournal:
                rules.map { VersionedRule(rule: $0.rule.inFormat13, version: $0.version, previous: $0.previous) }
            case .withoutHomes:
                rules.map { VersionedRule(rule: $0.rule.inFormat12, version: $0.version, previous: $0.previous) }
            case .withoutBilling:
                rules.map { VersionedRule(rule: $0.rule.inFormat11, version: $0.version, previous: $0.previous) }
            case .withoutAccounts:
                rules.map { VersionedRule(rule: $0.rule.withoutAccounts, version: $0.version, previous: $0.previous) }
            case .withoutTrials: rules.filter { $0.rule.tries == nil }
            case .firstRelease: FirstReleaseCodec.known(of: rules)
            }
        }
    }

    private struct Part {
        var rules: [VersionedRule]
        /// One buffer for each dialect. Equal ones share their memory.
        var bytes: [ByteBuffer] = []
    }

    private var parts: [UInt16: Part] = [:]

    /// The size of all parts, in bytes.
    var count: Int { parts.values.reduce(0) { $0 + $1.bytes[Dialect.current.rawValue].readableBytes } }

    /// The bytes that follow ``ClientCodec/encodeBeginning(of:)`` or ``FirstReleaseCodec/encodeBeginning(of:)``.
    mutating func bytes(of message: ClientRules, in dialect: Dialect = .current) -> ByteBuffer {
        part(of: message).bytes[dialect.rawValue]
    }

    private mutating func part(of message: ClientRules) -> Part {
        if let part = parts[message.part], part.rules == message.rules { return part }
        // The rules have changed, and may need fewer parts now.
        parts = parts.filter { $0.key < message.parts }
        var part = Part(rules: message.rules)
        var newer: [VersionedRule] = message.rules
        for dialect in Dialect.allCases {
            let known: [VersionedRule] = dialect.known(of: newer)
            part.bytes.append((known == newer ? part.bytes.last : nil) ?? ByteBuffer(bytes: ClientCodec.encode(known)))
            newer = known
        }
        parts[message.part] = part
        return part
    }
}
