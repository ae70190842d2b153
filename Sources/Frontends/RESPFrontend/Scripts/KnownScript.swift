import MillraceAccounts
import MillraceLimiterCore

/// A script of a limiter library, as one operation of the log and the reply that its result becomes.
struct KnownScript: Sendable {
    /// For `--redis-script`.
    let name: String
    /// The SHA-1 of each version of its text.
    let digests: [String]
    /// How many keys it takes, and which of them, from 1, the operation is about.
    let keyCount: Int
    let mainKey: Int
    let action: @Sendable (inout ScriptInput) -> PlainCommand.Action
    let reply: @Sendable (inout ReplyBuffer, ScriptOutcome) -> Void

    init(
        _ name: String, _ digests: String..., keys: Int = 1, mainKey: Int = 1,
        does action: @escaping @Sendable (inout ScriptInput) -> PlainCommand.Action,
        replies reply: @escaping @Sendable (inout ReplyBuffer, ScriptOutcome) -> Void
    ) {
        (self.name, self.digests, keyCount, self.mainKey) = (name, digests, keys, mainKey)
        (self.action, self.reply) = (action, reply)
    }
}

/// The arguments of a script, counted from 1 as `ARGV` is. One that is wrong reads as 1, and sets ``fault``.
struct ScriptInput {
    /// No known script reads more. Those that the client has not sent are empty.
    var arguments: InlineArray<5, UnsafeRawBufferPointer> = .init(repeating: .init(start: nil, count: 0))
    /// The key beside the main one.
    var otherKey: BucketID = .none
    /// The last result of ``limit(_:)``, for the reply.
    private(set) var limit: Int64 = 0
    private(set) var fault: CommandFault?

    /// Up to here, Lua's numbers are exact.
    private static let largest: Int64 = 1 << 53

    func says(_ place: Int, _ word: String) -> Bool { arguments[place - 1].elementsEqual(word.utf8) }

    /// Libraries write "no limit" as a huge or an infinite number, which is cut down.
    mutating func number(_ place: Int) -> Double {
        if let whole = Decimal.parse(arguments[place - 1]) { return Double(whole) }
        guard let number = Double(String(decoding: arguments[place - 1], as: UTF8.self)), !number.isNaN else {
            return Double(wrong(place, "a number"))
        }
        return min(max(number, -1e30), 1e30)
    }

    mutating func integer(_ place: Int, from least: Int64 = -ScriptInput.largest) -> Int64 {
        guard let whole = Int64(exactly: number(place)), whole >= least, whole <= ScriptInput.largest else {
            return wrong(place, "a whole number from \(least) to \(ScriptInput.largest)")
        }
        return whole
    }

    mutating func limit(_ place: Int) -> Int64 {
        limit = min(max(0, Int64(saturating: number(place))), ScriptInput.largest)
        return limit
    }

    /// A time that the argument has in seconds, in milliseconds.
    mutating func seconds(_ place: Int) -> Int64 { 1_000 * milliseconds(place) }
    mutating func milliseconds(_ place: Int) -> Int64 { integer(place, from: 1) }

    /// A value to store.
    mutating func value(_ place: Int) -> Int64 {
        if let number = Decimal.parseStrictly(arguments[place - 1]) { return number }
        fault = .noCache
        return 1
    }

    /// `time` is in microseconds, and 0 for the cluster's clock.
    mutating func bucket(
        _ style: LibraryBucket.Style, rate: Double, capacity: Double, cost: Double, time: Double = 0,
        longestWait: Double = 0, life: Int64 = 0
    ) -> PlainCommand.Action {
        guard rate >= 0,
            var bucket = LibraryBucket(style, rate: min(max(rate, 1e-30), 1e30), capacity: capacity, cost: cost)
        else {
            fault = CommandFault("the script's rate must be 0 or more")
            return .read
        }
        (bucket.time, bucket.longestWait, bucket.life) = (max(0, Int64(saturating: time)), longestWait, life)
        return .bucket(bucket)
    }

    private mutating func wrong(_ place: Int, _ shape: String) -> Int64 {
        fault = fault ?? CommandFault("the script needs \(shape) as ARGV[\(place)]")
        return 1
    }
}

/// What a script's reply is made of.
struct ScriptOutcome {
    let action: PlainCommand.Action
    let result: PlainResult
    let limit: Int64

    var bucket: LibraryBucket {
        guard case .bucket(let bucket) = action else { preconditionFailure("\(action) asks no bucket") }
        return bucket
    }

    /// The tokens that the bucket has given, and those that it has left.
    var taken: Double { bucket.taken(from: result.level) ?? 0 }
    var tokens: Double { result.level - taken }

    /// How long the bucket needs from its level before the request until it has so many tokens.
    func wait(for tokens: Double) -> Double { max(0, tokens - result.level) / bucket.rate }
    var timeToFill: Double { (bucket.capacity - tokens) / bucket.rate }
}
