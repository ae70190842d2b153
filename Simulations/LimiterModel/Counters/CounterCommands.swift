import MillraceBasics

/// Random plain commands for a few keys, for the ``CounterModel`` and for a real Redis.
///
/// No two expiries are within 1,000 seconds of each other. So servers that are asked at different moments agree on
/// which is later.
package struct CounterCommands {
    private var random: SplitMix64
    private let prefix: String
    private var usedLengths: Set<Int64> = []

    /// No key lives longer, in seconds.
    package static let longestLife: Int64 = 20_000_000

    package init(seed: UInt64) { (random, prefix) = (SplitMix64(seed: seed), "plain:\(seed):") }

    /// A well-formed command. `now` is in seconds since 1970.
    package mutating func next(now: Int64) -> [String] {
        let key: String = key()
        switch random.next(below: 16) {
        case 0...1: return [pick("INCR", "INCR", "DECR"), key]
        case 2...3: return [pick("INCRBY", "DECRBY"), key, number()]
        case 4...6: return [pick("GET", "GET", "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "PERSIST"), key]
        case 7...8: return [pick("MGET", "EXISTS", "DEL", "UNLINK"), key] + pick([], [self.key()], [self.key(), key])
        case 9...10:
            let word: String = pick("EX", "PX", "EXAT", "PXAT")
            let condition: [String] = pick([], [], ["NX"], ["XX"], ["IFEQ", number()], ["IFNE", number()])
            let expiry: [String] = pick([], ["KEEPTTL"], [word, time(word, now: now)], pick([], ["PXAT", "1"]))
            return ["SET", key, number()] + pick(condition + expiry, expiry + condition) + pick([], [], ["GET"])
        case 11:
            let name: String = pick("SETEX", "PSETEX", "SETNX")
            return [name, key] + (name == "SETNX" ? [] : [time(name, now: now)]) + [number()]
        case 12...13:
            let name: String = pick("EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT")
            let time: String = random.next(below: 6) == 0 ? pick("0", "-7") : time(name, now: now)
            return [name, key, time] + pick([], [], ["NX"], ["XX"], ["GT"], ["LT"], ["XX", "LT"])
        default:
            let limit: [String] = ["BYINT", pick("1", "1", "2"), "UBOUND", pick("3", "8")]
            return ["INCREX", key] + limit + ["EX", time("EX", now: now)] + pick([], ["ENX"], ["ENX"])
        }
    }

    /// A command that gets an error.
    package mutating func mistake() -> [String] {
        let (key, text) = (key(), pick("x", "+1", "01", "-0", "1.5", "", " 1", "9223372036854775808"))
        let time: String = pick(text, "0", "-1", "\(Int64.max)")
        let options: [String] = pick(["NX", "XX"], ["EX"], ["EX", "1", "PX", "1"], ["KEEPTTL", "EX", "1"], ["what"])
        let conditions: [String] = pick(["NX", "XX"], ["GT", "LT"], ["LT", "NX"], ["what"])
        return pick(
            [pick("INCRBY", "DECRBY", "EXPIRE", "PEXPIREAT"), key, text], ["DECRBY", key, "\(Int64.min)"],
            ["SET", key, "1", pick("ex", "PX", "EXAT"), time], [pick("SETEX", "PSETEX"), key, time, "1"],
            ["SET", key, "1"] + options, ["EXPIRE", key, time] + conditions,
            [pick("EXPIRE", "EXPIREAT"), key, pick("\(Int64.min)", "\(Int64.max)")],
            pick([pick("INCR", "MGET", "EXISTS")], [pick("SET", "SETEX", "SETNX", "INCRBY", "PEXPIRE"), key]))
    }

    private mutating func pick<Value>(_ values: Value...) -> Value {
        values[Int(random.next(below: UInt64(values.count)))]
    }

    private mutating func key() -> String { prefix + pick("a", "b", "c") }

    private mutating func number() -> String { "\(pick(0, 1, 1, 2, 3, 5, -1, pick(-4, Int64.max, -Int64.max)))" }

    /// A time as this option or command takes it.
    private mutating func time(_ word: String, now: Int64) -> String {
        if usedLengths.count > 10_000 { usedLengths = [] }
        var length: Int64
        repeat {
            length = 1_000 + 1_000 * Int64(random.next(below: UInt64(CounterCommands.longestLife / 1_000)))
        } while !usedLengths.insert(length).inserted
        return "\((length + (word.hasSuffix("AT") ? now : 0)) * (word.hasPrefix("P") ? 1_000 : 1))"
    }
}
