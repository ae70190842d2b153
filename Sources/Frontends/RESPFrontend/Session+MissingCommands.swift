/// The errors for commands that Millrace does not have. Each begins as in Redis, and then names the way that works.
extension Session {
    func unknownCommandText(_ bytes: UnsafeRawBufferPointer) -> String {
        let name = Session.text(parser.argument(0, in: bytes))
        return "ERR unknown command '\(name)'; \(Session.advice(for: name.lowercased()))"
    }

    private static func advice(for command: String) -> String {
        switch command {
        case "delex", "getdel", "flushdb", "flushall": "to reset a key, use DEL"
        case "expire", "pexpire", "expireat", "pexpireat", "persist", "setex", "psetex", "getex", "hexpire", "hpexpire":
            "keys expire by themselves: those of INCREX as its EX says, and the others once their bucket is full again"
        case "mget", "exists", "expiretime", "pexpiretime", "type":
            "to look at a key, use GET and TTL after INCREX, or CL.THROTTLE with its usual numbers and a quantity of 0"
        case "incr", "incrby", "decr", "decrby", "hincrby", "zadd":
            "to count requests against a limit, use \(Increment.usage), or CL.THROTTLE key max_burst count period"
        case "keys", "scan", "dbsize", "monitor": "'millrace top' shows the busiest keys"
        case "watch", "unwatch": "CL.THROTTLE checks and takes in one step, so use MULTI and EXEC without WATCH"
        case "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "function":
            "send CL.THROTTLE itself, or EVAL with a script that only returns one call of it"
        // Clients that try a cluster first look for Redis's words, and then go on with a single node.
        case "cluster", "asking":
            "This instance has cluster support disabled: use an ordinary client, or one for Sentinel"
        case "config", "acl": "settings and tokens are given to 'millrace serve'"
        default: "Millrace limits rates and stores no data, and COMMAND LIST shows its commands"
        }
    }
}
