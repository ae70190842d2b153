/// The commands that the server knows.
public enum CommandName: UInt8, CaseIterable, Sendable {
    case throttle, increx, acquire, gcra, enter, renew, leave
    case get, incr, incrBy, decr, decrBy, set, setNX, setEx, psetEx, mget, exists, hgetAll
    case expire, pexpire, expireAt, pexpireAt, persist, expireTime, pexpireTime, ttl, pttl, clear, del, unlink
    case evalSHA, eval, multi, exec, discard, script
    case ping, echo, hello, auth, quit, reset, command, client, info, select, role, readOnly, readWrite, module
    case sentinel, subscribe, unsubscribe, patternSubscribe, patternUnsubscribe
    /// `POST` and `Host:`, the first words of a browser that a web page tricked into sending commands.
    case post, host

    /// The name as error messages show it.
    public var text: String {
        switch self {
        case .throttle: "cl.throttle"
        case .increx: "increx"
        case .acquire: "mr.acquire"
        case .gcra: "gcra"
        case .enter: "mr.enter"
        case .renew: "mr.renew"
        case .leave: "mr.leave"
        case .get: "get"
        case .incr: "incr"
        case .incrBy: "incrby"
        case .decr: "decr"
        case .decrBy: "decrby"
        case .set: "set"
        case .setNX: "setnx"
        case .setEx: "setex"
        case .psetEx: "psetex"
        case .mget: "mget"
        case .exists: "exists"
        case .hgetAll: "hgetall"
        case .expire: "expire"
        case .pexpire: "pexpire"
        case .expireAt: "expireat"
        case .pexpireAt: "pexpireat"
        case .persist: "persist"
        case .expireTime: "expiretime"
        case .pexpireTime: "pexpiretime"
        case .ttl: "ttl"
        case .pttl: "pttl"
        case .clear: "mr.clear"
        case .del: "del"
        case .unlink: "unlink"
        case .evalSHA: "evalsha"
        case .eval: "eval"
        case .multi: "multi"
        case .exec: "exec"
        case .discard: "discard"
        case .script: "script"
        case .ping: "ping"
        case .echo: "echo"
        case .hello: "hello"
        case .auth: "auth"
        case .quit: "quit"
        case .reset: "reset"
        case .command: "command"
        case .client: "client"
        case .info: "info"
        case .select: "select"
        case .role: "role"
        case .readOnly: "readonly"
        case .readWrite: "readwrite"
        case .module: "module"
        case .sentinel: "sentinel"
        case .subscribe: "subscribe"
        case .unsubscribe: "unsubscribe"
        case .patternSubscribe: "psubscribe"
        case .patternUnsubscribe: "punsubscribe"
        case .post: "post"
        case .host: "host:"
        }
    }

    /// The number of arguments, including the name. A negative number is a minimum, as in Redis.
    public var arity: Int {
        switch self {
        case .throttle, .gcra: -5
        case .acquire, .enter, .evalSHA, .eval, .set, .expire, .pexpire, .expireAt, .pexpireAt: -3
        case .increx, .del, .unlink, .mget, .exists: -2
        case .renew, .leave, .get, .ttl, .pttl, .incr, .decr, .hgetAll, .persist, .expireTime, .pexpireTime: 2
        case .incrBy, .decrBy, .setNX: 3
        case .setEx, .psetEx: 4
        case .ping, .hello, .quit, .reset, .command, .info, .unsubscribe, .patternUnsubscribe, .post, .host: -1
        case .multi, .exec, .discard, .role, .readOnly, .readWrite: 1
        case .echo, .select, .clear: 2
        case .auth, .client, .module, .script, .sentinel, .subscribe, .patternSubscribe: -2
        }
    }

    /// Whether it is one of Redis's plain commands for keys, which the log executes.
    var isPlain: Bool { (CommandName.get.rawValue...CommandName.unlink.rawValue).contains(rawValue) }

    /// Whether it is about tokens, slots or keys. Only these commands can be called by a script.
    var isRequest: Bool { keys != nil || self == .renew || self == .leave }

    var isScript: Bool { self == .eval || self == .evalSHA }

    /// The first and the last argument that is a key, where -1 is the last of all; nil if it names no key.
    var keys: (first: Int64, last: Int64)? {
        switch self {
        case .throttle, .increx, .gcra: (1, 1)
        case .del, .unlink, .mget, .exists: (1, -1)
        case .acquire, .enter: (2, 2)
        default: isPlain ? (1, 1) : nil
        }
    }

    /// Whether it only looks at its key.
    var isReadOnly: Bool { [.get, .mget, .exists, .hgetAll, .ttl, .pttl, .expireTime, .pexpireTime].contains(self) }

    var changesSubscriptions: Bool {
        [.subscribe, .unsubscribe, .patternSubscribe, .patternUnsubscribe].contains(self)
    }

    /// Whether it ends the connection or all of its state. Nothing delays or forbids that.
    var endsSession: Bool { [.quit, .reset, .post, .host].contains(self) }

    /// The command with this name, in upper or lower case.
    public init?(_ name: UnsafeRawBufferPointer) {
        guard let word = Word(name) else { return nil }
        for (known, command) in CommandName.known where known == word {
            self = command
            return
        }
        return nil
    }

    /// In the order of the cases, so that the most frequent commands are found first.
    private static let known: [(Word, CommandName)] = CommandName.allCases.map { command in
        var text = command.text
        return text.withUTF8 { (Word(UnsafeRawBufferPointer($0))!, command) }
    }
}

/// A short lowercase word in two machine words, so that comparing it needs no loop.
struct Word: Equatable, BitwiseCopyable, Sendable {
    private var first: UInt64 = 0
    private var second: UInt64 = 0
    private let count: UInt8

    /// Nil if the word is empty or longer than 16 bytes.
    @inline(__always)
    init?(_ bytes: UnsafeRawBufferPointer) {
        let count = bytes.count
        guard count > 0, count <= 16 else { return nil }
        self.count = UInt8(truncatingIfNeeded: count)
        if count < 8 {
            first = Word.lowercased(bytes.reduce(0) { $0 << 8 | UInt64($1) })
        } else {
            // The two parts may overlap.
            first = Word.lowercased(bytes.loadUnaligned(as: UInt64.self))
            second = Word.lowercased(bytes.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self))
        }
    }

    /// Eight bytes at once. A sum carries into a byte's top bit if the byte is at least `A`, or beyond `Z`.
    @inline(__always)
    private static func lowercased(_ bytes: UInt64) -> UInt64 {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let low: UInt64 = bytes & (0x7F * ones)
        let fromA: UInt64 = low &+ (0x80 - UInt64(UInt8(ascii: "A"))) * ones
        let beyondZ: UInt64 = low &+ (0x7F - UInt64(UInt8(ascii: "Z"))) * ones
        return bytes | (fromA & ~beyondZ & ~bytes & (0x80 * ones)) >> 2
    }
}
