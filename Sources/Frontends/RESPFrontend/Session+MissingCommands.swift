/// The errors for commands that Millrace does not have. Each begins as in Redis, and then names the way that works.
extension Session {
    func unknownCommandText(_ bytes: UnsafeRawBufferPointer) -> String {
        let name = Session.text(parser.argument(0, in: bytes))
        return "ERR unknown command '\(name)'; \(Session.advice(for: name.lowercased()))"
    }

    private static func advice(for command: String) -> String {
        switch command {
        case "del", "delex", "unlink", "getdel", "flushdb", "flushall":
            "to reset a key, give its tokens back: CL.THROTTLE with the key's usual numbers and a negative quantity"
        case "expire", "pexpire", "expireat", "pexpireat", "persist", "setex", "psetex", "getex", "hexpire", "hpexpire":
            "keys expire by themselves once their bucket is full again, so CL.THROTTLE is the only command needed"
        case "get", "mget", "exists", "ttl", "pttl", "expiretime", "pexpiretime", "type":
            "to look at a key, use CL.THROTTLE with the key's usual numbers and a quantity of 0"
        case "incr", "incrby", "increx", "decr", "decrby", "hincrby", "zadd":
            "to count requests against a limit, use CL.THROTTLE key max_burst count period [quantity]"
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
