/// The specification of Redis's plain commands: one dictionary and one clock. It takes only well-formed commands.
///
/// Replies are those of RESP 2, with `|` for line breaks.
package struct CounterModel {
    private var keys: [String: (value: Int64, end: Int64?)] = [:]
    /// In milliseconds since 1970.
    private var now: Int64 = 0

    package init() {}

    package mutating func reply(to words: [String], at time: Int64) -> String {
        now = time
        keys = keys.filter { $0.value.end ?? .max >= time }
        let (name, key, numbers) = (words[0], words[1], words.dropFirst(2).compactMap { Int64($0) })
        switch name {
        case "GET": return value(of: key)
        case "MGET": return (["*\(words.count - 1)"] + words.dropFirst().map(value)).joined(separator: "|")
        case "EXISTS": return ":\(words.dropFirst().count { keys[$0] != nil })"
        case "DEL", "UNLINK": return ":\(words.dropFirst().count { keys.removeValue(forKey: $0) != nil })"
        case "INCR", "INCRBY": return add(numbers.first ?? 1, to: key)
        case "DECR", "DECRBY": return add(-(numbers.first ?? 1), to: key)
        case "SET": return set(key, to: numbers[0], Array(words[3...]))
        case "SETEX", "PSETEX": return set(key, to: numbers[1], [name == "SETEX" ? "EX" : "PX", words[2]])
        case "SETNX": return set(key, to: numbers[0], ["NX"]) == "+OK" ? ":1" : ":0"
        case "PERSIST": return keys[key]?.end.take() == nil ? ":0" : ":1"
        case "INCREX": return increment(key, by: numbers[0], limit: numbers[1], Array(words[6...]))
        case "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME":
            guard let end = keys[key]?.end else { return keys[key] == nil ? ":-2" : ":-1" }
            let milliseconds: Int64 = name.hasSuffix("TTL") ? end - now : end
            return ":\(name.hasPrefix("P") ? milliseconds : (milliseconds + 500) / 1_000)"
        default: return expire(key, at: end(name, numbers[0]), if: words[3...])
        }
    }

    private func value(of key: String) -> String { keys[key].map { "$\("\($0.value)".count)|\($0.value)" } ?? "$-1" }

    /// The time that an option or a command of the family of `EXPIRE` means.
    private func end(_ word: String, _ number: Int64) -> Int64 {
        (word.hasSuffix("AT") ? 0 : now) + number * (word.hasPrefix("P") ? 1 : 1_000)
    }

    private mutating func add(_ amount: Int64, to key: String) -> String {
        let (sum, overflow) = (keys[key]?.value ?? 0).addingReportingOverflow(amount)
        guard !overflow else { return "-ERR increment or decrement would overflow" }
        keys[key] = (sum, keys[key]?.end)
        return ":\(sum)"
    }

    private mutating func set(_ key: String, to number: Int64, _ options: [String]) -> String {
        let before: String = value(of: key)
        var (holds, new): (Bool, Int64?) = (true, nil)
        for (word, next) in zip(options, options.dropFirst().map { Int64($0) } + [nil]) {
            if word == "NX" || word == "XX" { holds = (keys[key] == nil) == (word == "NX") }
            if word == "IFEQ" || word == "IFNE" { holds = (keys[key]?.value == next) == (word == "IFEQ") }
            if ["EX", "PX", "EXAT", "PXAT"].contains(word) { new = end(word, next!) }
        }
        if holds { keys[key] = new ?? .max <= now ? nil : (number, options.contains("KEEPTTL") ? keys[key]?.end : new) }
        return options.contains("GET") ? before : holds ? "+OK" : "$-1"
    }

    private mutating func expire(_ key: String, at new: Int64, if conditions: ArraySlice<String>) -> String {
        guard let (value, old) = keys[key] else { return ":0" }
        let facts: [String: Bool] = [
            "NX": old == nil, "XX": old != nil, "GT": new > old ?? .max, "LT": new < old ?? .max,
        ]
        guard conditions.allSatisfy({ facts[$0]! }) else { return ":0" }
        keys[key] = new <= now ? nil : (value, new)
        return ":1"
    }

    /// `INCREX key BYINT amount UBOUND limit EX seconds [ENX]`
    private mutating func increment(_ key: String, by amount: Int64, limit: Int64, _ expiry: [String]) -> String {
        let old: Int64 = keys[key]?.value ?? 0
        guard old <= limit - amount else { return "*2|:\(old)|:0" }
        keys[key] = (old + amount, (expiry.last == "ENX" ? keys[key]?.end : nil) ?? end(expiry[0], Int64(expiry[1])!))
        return "*2|:\(old + amount)|:\(amount)"
    }
}
