import MillraceAccounts
import MillraceLimiterCore

/// A script of a limiter library, as operations of the log and the reply that their results become.
struct KnownScript: Sendable {
    /// One operation of the log, for the arguments of a call.
    typealias Step = @Sendable (inout ScriptInput) -> PlainCommand.Action

    /// For `--redis-script` and ``ScriptVersions``.
    let name: String
    /// How many keys it takes, and which of them, from 1, the main operation is about.
    let keyCount: Int
    let mainKey: Int
    /// Operations on the first key that precede the main one in the same entry of the log, so nothing comes in between.
    let steps: [Step]
    let action: Step
    let reply: @Sendable (inout ReplyBuffer, ScriptOutcome) -> Void

    var operationCount: Int { steps.count + 1 }

    init(
        _ name: String, keys: Int = 1, mainKey: Int = 1, first steps: [Step] = [],
        does action: @escaping Step,
        replies reply: @escaping @Sendable (inout ReplyBuffer, ScriptOutcome) -> Void
    ) {
        (self.name, keyCount, self.mainKey, self.steps) = (name, keys, mainKey, steps)
        (self.action, self.reply) = (action, reply)
    }
}

/// The arguments of a script, counted from 1 as `ARGV` is. One that is wrong reads as 1, and sets ``fault``.
struct ScriptInput {
    /// No known script reads more. Those that the client has not sent are empty.
    var arguments: InlineArray<5, UnsafeRawBufferPointer> = .init(repeating: .init(start: nil, count: 0))
    /// The key beside the main one.
    var otherKey: BucketID = .none
    /// A number that the reply needs, and that the operation does not have.
    var kept: Int64 = 0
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

    mutating func limit(_ place: Int) -> Int64 { min(max(0, Int64(saturating: number(place))), ScriptInput.largest) }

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
    /// The result of the step before the main operation; that of the operation itself if the script has no steps.
    let earlier: PlainResult
    /// See ``ScriptInput/kept``.
    let kept: Int64

    var counters: SlidingCounters {
        guard case .slide(let counters) = action else { preconditionFailure("\(action) does not slide") }
        return counters
    }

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
