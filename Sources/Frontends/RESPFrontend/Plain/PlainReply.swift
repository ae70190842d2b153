import MillraceAccounts
import MillraceLimiterCore

/// How the results of plain commands become the reply to one command of a client.
enum PlainReply {
    /// `OK` or nothing; 1 or 0.
    case status, isDone
    case number, value, increment, fields
    /// `TTL` and `EXPIRETIME`, in units of so many milliseconds.
    case left(unit: Int64)
    case end(unit: Int64)
    /// `MGET`; and `EXISTS` or `DEL`. Each has so many keys.
    case values(Int)
    case existing(Int)
    /// The place of a script in ``KnownScript/all``, and its ``ScriptInput/kept``.
    case script(Int, kept: Int64)
    /// A reply within a transaction that needs no result.
    case bytes([UInt8])

    var resultCount: Int {
        switch self {
        case .values(let count), .existing(let count): count
        case .script(let place, _): KnownScript.all[place].operationCount
        case .bytes: 0
        default: 1
        }
    }

    /// Writes the reply whose results begin at the index `first`.
    func write(_ results: [PlainResult], of commands: [PlainCommand], first: Int, to output: inout ReplyBuffer) {
        let result: PlainResult = resultCount > 0 ? results[first] : PlainResult()
        if let failure = result.failure {
            guard failure == .noRoom, case .increment(let window, _) = commands[first].action else {
                return output.error(failure.errorText)
            }
            return output.increment(value: window.tokens, added: 0)
        }
        switch self {
        case .status: output.status(result.isDone)
        case .isDone: output.integer(result.isDone ? 1 : 0)
        case .number: output.integer(result.number)
        case .value: if output.isCounter(result) { output.value(result) }
        case .increment: output.increment(value: result.number, added: result.other)
        case .fields: output.fields(result)
        case .left(let unit): output.time(result.left, unit: unit)
        case .end(let unit): output.time(result.end, unit: unit)
        case .values(let count):
            output.array(count: count)
            for result in results[first..<first + count] { output.value(result) }
        case .existing(let count): output.integer(Int64(results[first..<first + count].count { $0.kind != .nothing }))
        case .script(let place, let kept):
            let last: Int = first + resultCount - 1
            for i in first...last {
                if let failure = results[i].failure { return output.error(failure.errorText) }
            }
            let outcome = ScriptOutcome(
                action: commands[last].action, result: results[last], earlier: results[max(first, last - 1)], kept: kept
            )
            KnownScript.all[place].reply(&output, outcome)
        case .bytes(let bytes): bytes.withUnsafeBytes { output.append($0) }
        }
    }
}

extension ReplyBuffer {
    mutating func status(_ isDone: Bool) { if isDone { simple("OK") } else { null() } }

    mutating func value(_ result: PlainResult) {
        if result.kind == .integer { bulk(String(result.number)) } else { null() }
    }

    /// Whether a key holds an integer or nothing. If not, it adds the error.
    mutating func isCounter(_ result: PlainResult) -> Bool {
        if result.kind == .integer || result.kind == .nothing { return true }
        error(PlainFailure.wrongType.errorText)
        return false
    }

    /// Rounds to the nearest unit. Negative numbers are no times.
    fileprivate mutating func time(_ milliseconds: Int64, unit: Int64) {
        integer(milliseconds < 0 ? milliseconds : milliseconds / unit + 2 * (milliseconds % unit) / unit)
    }

    /// A bucket as the hash that throttled-py reads.
    fileprivate mutating func fields(_ result: PlainResult) {
        guard result.kind != .nothing else { return map(count: 0) }
        guard result.kind == .bucket else { return error(PlainFailure.wrongType.errorText) }
        map(count: 2)
        bulk("tokens")
        text(result.level)
        bulk("last_refreshed")
        bulk(String(result.number))
    }
}

extension PlainFailure {
    var errorText: String {
        switch self {
        case .wrongType: "WRONGTYPE Operation against a key holding the wrong kind of value"
        case .overflow: "ERR increment or decrement would overflow"
        case .noRoom:
            "OOM command not allowed: the memory for counters is used up; raise --key-memory, let keys expire, or "
                + "drop those of a prefix with MR.CLEAR PREFIX:*"
        case .notYet: "TRYAGAIN other nodes still hold tokens of this key's last window; retry in a second"
        }
    }
}
