import MillraceLimiterCore
import Synchronization

/// The errors for commands that Millrace does not have. Each begins as in Redis, and then names the way that works.
extension Session {
    mutating func rejectUnknownCommand(_ bytes: UnsafeRawBufferPointer) {
        let given: String = Session.text(parser.argument(0, in: bytes))
        let name: String = given.lowercased()
        // Clients try these when they connect, and do without them.
        if name != "config", name != "cluster" { noteUnsupported(.command, name) }
        reject(.unknownCommands, "ERR unknown command '\(given)'; \(Session.advice(for: name))")
    }

    /// Tells operators of a request that has got an error. Strangers cannot fill their list.
    func noteUnsupported(_ kind: UnsupportedRequests.Kind, _ name: String, awaitsText: Bool = false) {
        guard isAuthenticated else { return }
        let names: [String] = [identity.name, identity.libraryName, identity.libraryVersion].filter { !$0.isEmpty }
        let client: String = names.isEmpty ? peer : "\(peer) (\(names.joined(separator: " ")))"
        state.unsupported.withLock { $0.note(kind, name, client: client, awaitsText: awaitsText, now: path.clock()) }
    }

    private static func advice(for command: String) -> String {
        switch command {
        case "delex", "getdel", "flushdb", "flushall": "to reset a key, use DEL; for many, MR.CLEAR PREFIX:*"
        case "getex", "hexpire", "hpexpire": "to let a counter expire, use EXPIRE"
        case "getset", "mset", "msetnx": "to store counters, use SET, and MULTI for several"
        case "type", "hget", "hmget": "to look at a counter, use GET and TTL"
        case "incrbyfloat", "hincrby", "zadd":
            "to count requests against a limit, use \(Increment.usage), or CL.THROTTLE key max_burst count period"
        case "keys", "scan", "dbsize":
            "only hashes of keys are kept, so use GET, TTL or DEL with a key's name, or MR.CLEAR PREFIX:*"
        case "monitor": "'millrace top' shows the busiest keys, except those of plain commands and libraries"
        case "watch", "unwatch": "CL.THROTTLE checks and takes in one step, so use MULTI and EXEC without WATCH"
        case "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "function":
            "send CL.THROTTLE itself, or EVAL with a script that only returns one call of it"
        // Clients that try a cluster first look for Redis's words, and then go on with a single node.
        case "cluster", "asking":
            "This instance has cluster support disabled: use an ordinary client, or one for Sentinel"
        case "config", "acl": "settings and tokens are given to 'millrace serve'"
        default: "Millrace limits rates and is no cache, and COMMAND LIST shows its commands"
        }
    }
}
