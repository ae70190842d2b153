/// A limit that callers bring along with `CL.THROTTLE`: a bucket of `tokens`, which refills in `seconds`.
struct Throttle {
    var tokens: Int
    var seconds: Int

    static let oncePerDay = Throttle(tokens: 1, seconds: 86_400)
    static let monthly = Throttle(tokens: 10_000, seconds: 30 * 86_400)

    func command(_ key: String, cost: Int = 1) -> [String] {
        ["CL.THROTTLE", key, "\(tokens - 1)", "\(tokens)", "\(seconds)", "\(cost)"]
    }
}

/// The five integers that answer a request for tokens.
struct ThrottleAnswer: Equatable {
    var isAllowed: Bool
    var limit: Int64
    var remaining: Int64
    var retryAfter: Int64
    var resetAfter: Int64

    /// Throws if the reply is an error.
    init(_ reply: Reply) throws {
        guard let numbers = reply.integers, numbers.count == 5 else { throw HarnessError("no decision but \(reply)") }
        (isAllowed, limit, remaining) = (numbers[0] == 0, numbers[1], numbers[2])
        (retryAfter, resetAfter) = (numbers[3], numbers[4])
    }
}

extension RESPClient {
    /// Sends a request for tokens. Throws if it gets an error.
    func decide(_ command: [String]) throws -> ThrottleAnswer { try ThrottleAnswer(ask(command)) }

    /// Sends requests for tokens, a hundred at a time. Throws if one gets an error.
    func decide(all commands: [[String]]) throws -> [ThrottleAnswer] {
        try stride(from: 0, to: commands.count, by: 100).flatMap { start in
            try ask(all: Array(commands[start...].prefix(100))).map(ThrottleAnswer.init)
        }
    }

    /// How many of these requests are admitted. Throws if one gets an error.
    func admitted(of commands: [[String]]) throws -> Int { try decide(all: commands).count(where: \.isAllowed) }

    /// The tokens that a key has left.
    func remaining(_ key: String, under limit: Throttle) throws -> Int64 {
        try decide(limit.command(key, cost: 0)).remaining
    }
}

/// The keys `name-0`, `name-1` and so on.
func numberedKeys(_ name: String, _ count: Int) -> [String] { (0..<count).map { "\(name)-\($0)" } }
