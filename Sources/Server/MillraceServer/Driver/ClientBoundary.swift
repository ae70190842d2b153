import MillraceAccessTokens
import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceOperations
import MillraceSlots

/// Keeps the embedded clients whose tokens have only some rules away from the others. To them, those do not exist.
///
/// A correct client names another rule only just after its token has lost that one. So such a request is turned down,
/// and the connection stays. All clients with the same reach share one boundary, on the driver's loop.
final class ClientBoundary {
    /// What becomes of a client's message.
    struct Screening {
        /// The parts that the node may take.
        var passed: [ClientMessage] = []
        /// The answers to the others.
        var replies: [ClientMessage] = []
    }

    let reach: RuleReach
    /// The clients' copy of their rules.
    var encodedRules = EncodedRules()
    /// The hashes of the rules beyond the reach, and the directory that has them.
    private var foreign: (directory: RuleDirectory, hashes: Set<UInt64>)?

    init(_ reach: RuleReach) { self.reach = reach }

    /// A node's message as its clients get it; nil if they do not.
    func shown(_ message: ClientMessage) -> ClientMessage? {
        switch message {
        case .rules(var part):
            part.rules.removeAll { !reach.includes($0.rule.name) }
            return .rules(part)
        case .keyBlocked(let request): return reach.includes(request.rule) ? message : nil
        default: return message
        }
    }

    /// Throws if no correct client could have sent the message. ``ClientAuthority`` judges requests about keys.
    func screen(_ message: ClientMessage, in directory: RuleDirectory?) throws(InvalidValue) -> Screening {
        try message.validateFromClient()
        switch message {
        case .report(var report):
            for i in report.items.indices where !reach.includes(bytes: report.items[i].name?.rule ?? []) {
                // No node knows this version, so the item is answered like one of an unknown rule.
                report.items[i].name?.version = .max
            }
            return Screening(passed: [.report(report)])
        case .call(let number, let call) where !call.rules.allSatisfy(reach.includes(bytes:)):
            return Screening(replies: [.callReply(number: number, .declined)])
        case .slotRequest(let number, .take(_, let rule, _, _, _)) where !reach.includes(rule):
            return Screening(replies: [.slotAnswer(number: number, .refused(.noSlots))])
        case .accountOperations(let first, let operations):
            return screen(operations, first: first, in: directory)
        case .figures(var figures):
            figures.removeCounts { !reach.includes($0) }
            return Screening(passed: [.figures(figures)])
        default: return Screening(passed: [message])
        }
    }

    private func screen(_ operations: [AccountOperation], first: UInt64, in directory: RuleDirectory?) -> Screening {
        func isAllowed(_ operation: AccountOperation) -> Bool { directory.map { allows(operation, in: $0) } ?? false }
        if operations.allSatisfy(isAllowed) { return Screening(passed: [.accountOperations(first: first, operations)]) }
        var (screening, answers, number): (Screening, [NumberedAnswer], UInt64) = (Screening(), [], first)
        for operation in operations {
            let numbers: Range<UInt64> = number..<number + UInt64(operation.records)
            if isAllowed(operation) {
                screening.passed.append(.accountOperations(first: number, [operation]))
            } else {
                // With any other cause, `onIsolation` could admit the call.
                answers += numbers.map { NumberedAnswer(number: $0, answer: AccountAnswer(.undecided(.overloaded))) }
            }
            number = numbers.upperBound
        }
        screening.replies = [.accountAnswers(answers)]
        return screening
    }

    private func allows(_ operation: AccountOperation, in directory: RuleDirectory) -> Bool {
        switch operation {
        case .request(let request):
            guard let rule = operation.rule, let key = request.key else { return false }
            return allows(request.account, of: key.array, rule: rule, in: directory)
        case .call(let call): return call.permits.allSatisfy { allows(.request($0), in: directory) }
        case .lockOut(let account, let rule, let key?): return allows(account, of: key, rule: rule, in: directory)
        // These only give tokens back, and name no key.
        case .putBack: return operation.rule.map { !isForeign($0, in: directory) } ?? false
        case .giveUp(let turn): return turn.tokens?.quotas.map { allows(.putBack($0), in: directory) } ?? true
        default: return false
        }
    }

    /// A client can compute the account of any rule's key, so its word for the rule is not enough.
    private func allows(_ account: BucketID, of key: [UInt8], rule: UInt64, in directory: RuleDirectory) -> Bool {
        func isNamed(_ name: [UInt8]) -> Bool {
            directory.hash.bucket(rule: rule, key: name.span.bytes, identity: (0, 0), tau: 0).1 == account
        }
        return !isForeign(rule, in: directory) && (isNamed(key) || isNamed(KeyFingerprint.name(of: key)))
    }

    /// A rule that has just been deleted is not, so that its calls get the usual answer.
    private func isForeign(_ rule: UInt64, in directory: RuleDirectory) -> Bool {
        if let foreign, foreign.directory === directory { return foreign.hashes.contains(rule) }
        let hashes = Set(zip(directory.rules, directory.ruleHashes).filter { !reach.includes($0.0.rule.name) }.map(\.1))
        foreign = (directory, hashes)
        return hashes.contains(rule)
    }
}
