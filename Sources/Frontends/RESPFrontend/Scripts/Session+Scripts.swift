import Synchronization

/// `EVAL`, `EVALSHA` and `SCRIPT`, for ``KnownScripts`` and those that ``ScriptReader`` recognises.
extension Session {
    private static let scriptSubcommands: [Subcommand] = [
        Subcommand("LOAD script"), Subcommand("EXISTS sha1 [sha1 ...]"), Subcommand("FLUSH [ASYNC|SYNC]"),
    ]

    /// `EVAL script numkeys [key ...] [arg ...]`, and `EVALSHA` with a digest in place of the script.
    mutating func evaluate(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        guard let keyCount = Decimal.parse(parser.argument(2, in: bytes)),
            (0...Int64(parser.argumentCount - 3)).contains(keyCount)
        else {
            return refuse(.badArguments, "ERR the number of keys must be from 0 to the number of arguments after it")
        }
        let first = parser.argument(1, in: bytes)
        if let place = options.scripts.place(of: first, isText: command == .eval) {
            return evaluate(known: place, keyCount: Int(keyCount), bytes)
        }
        let input = (3..<parser.argumentCount).map { Array(parser.argument($0, in: bytes)) }
        guard let script = command == .eval ? remember(first, isLoaded: false) : script(named: first) else {
            if command == .eval { return refuse(.unknownCommands, noteUnknown(script: first)) }
            noteUnsupported(.script, Session.text(first).lowercased(), awaitsText: true)
            return reply { $0.error("NOSCRIPT No matching script. Please use EVAL.") }
        }
        do throws(Script.MissingElement) {
            let (keys, others) = (Array(input[..<Int(keyCount)]), Array(input[Int(keyCount)...]))
            call(script.command, try script.arguments(keys: keys, others: others))
        } catch {
            refuse(.badArguments, "ERR the script uses \(error.name), which the command does not have")
        }
    }

    /// The command that a script calls, or a plain one for a library's; nil if the script is unknown.
    func command(ofScript bytes: UnsafeRawBufferPointer, isText: Bool) -> CommandName? {
        let first: UnsafeRawBufferPointer = parser.argument(1, in: bytes)
        guard options.scripts.place(of: first, isText: isText) == nil else { return .incr }
        return (isText ? ScriptReader.read(Array(first)) : script(named: first))?.command
    }

    /// Tells operators of a script, and returns the error for its client.
    private func noteUnknown(script: UnsafeRawBufferPointer) -> String {
        let digest: String = ScriptCache.digest(of: script)
        noteUnsupported(.script, digest)
        return "ERR Millrace runs no Lua, and does not know the script \(digest): see --redis-script in "
            + "docs/guides/libraries.md. Any other script may only return one call, such as: "
            + "return redis.call('CL.THROTTLE', KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])"
    }

    /// Executes a script's call as if the client had sent it.
    private mutating func call(_ command: CommandName, _ arguments: [[UInt8]]) {
        var encoded = ReplyBuffer(capacity: 256)
        encoded.array(count: 1 + arguments.count)
        encoded.bulk(command.text)
        for argument in arguments { argument.withUnsafeBytes { encoded.bulk($0) } }
        // A script can repeat its input. No single argument can grow, though.
        guard arguments.count < ParserLimits.standard.arguments, encoded.count <= ParserLimits.standard.command else {
            return refuse(.badArguments, "ERR the script's call is too long for '\(command.text)'")
        }
        _ = encoded.withBytes { execute(stored: $0) }
    }

    mutating func script(_ bytes: UnsafeRawBufferPointer) {
        switch subcommand(of: .script, among: Session.scriptSubcommands, bytes) {
        case nil: return
        case "load":
            let text: UnsafeRawBufferPointer = parser.argument(2, in: bytes)
            guard options.scripts.place(of: text, isText: true) != nil || remember(text, isLoaded: true) != nil else {
                return fail(noteUnknown(script: text), .unknownCommands)
            }
            output.bulk(ScriptCache.digest(of: text))
        case "exists":
            output.array(count: parser.argumentCount - 2)
            for i in 2..<parser.argumentCount {
                let digest: UnsafeRawBufferPointer = parser.argument(i, in: bytes)
                let isKnown: Bool = options.scripts.place(of: digest, isText: false) != nil
                output.integer(isKnown || script(named: digest) != nil ? 1 : 0)
            }
        default:
            state.scripts.withLock { $0 = ScriptCache() }
            output.simple("OK")
        }
    }

    private func script(named digest: UnsafeRawBufferPointer) -> Script? {
        let digest = Session.text(digest).lowercased()
        return state.scripts.withLock { $0[digest] }
    }

    /// Puts a script into the cache. Nil if it is not recognised.
    private func remember(_ source: UnsafeRawBufferPointer, isLoaded: Bool) -> Script? {
        let digest = ScriptCache.digest(of: source)
        guard let script = state.scripts.withLock({ $0[digest] }) ?? ScriptReader.read(Array(source)) else {
            return nil
        }
        state.scripts.withLock { $0.add(script, digest: digest, isLoaded: isLoaded) }
        state.unsupported.withLock { $0.recognised(digest) }
        return script
    }
}
