import Synchronization

/// `EVAL`, `EVALSHA` and `SCRIPT`, for the scripts that ``ScriptReader`` recognises.
extension Session {
    private static let unknownScriptText =
        "ERR Millrace runs no Lua. A script may only return one call, such as: "
        + "return redis.call('CL.THROTTLE', KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])"

    private static let scriptSubcommands: [Subcommand] = [
        Subcommand("LOAD script"), Subcommand("EXISTS sha1 [sha1 ...]"), Subcommand("FLUSH [ASYNC|SYNC]"),
    ]

    /// `EVAL script numkeys [key ...] [arg ...]`, and `EVALSHA` with a digest in place of the script.
    mutating func evaluate(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        let input = (3..<parser.argumentCount).map { Array(parser.argument($0, in: bytes)) }
        guard let keyCount = Decimal.parse(parser.argument(2, in: bytes)), (0...Int64(input.count)).contains(keyCount)
        else {
            return refuse(.badArguments, "ERR the number of keys must be from 0 to the number of arguments after it")
        }
        let first = parser.argument(1, in: bytes)
        guard let script = command == .eval ? remember(first, isLoaded: false)?.script : script(named: first) else {
            return command == .eval
                ? refuse(.unknownCommands, Session.unknownScriptText)
                : reply { $0.error("NOSCRIPT No matching script. Please use EVAL.") }
        }
        do throws(Script.MissingElement) {
            let (keys, others) = (Array(input[..<Int(keyCount)]), Array(input[Int(keyCount)...]))
            call(script.command, try script.arguments(keys: keys, others: others))
        } catch {
            refuse(.badArguments, "ERR the script uses \(error.name), which the command does not have")
        }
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
            guard let digest = remember(parser.argument(2, in: bytes), isLoaded: true)?.digest else {
                return fail(Session.unknownScriptText, .unknownCommands)
            }
            output.bulk(digest)
        case "exists":
            output.array(count: parser.argumentCount - 2)
            for i in 2..<parser.argumentCount {
                output.integer(script(named: parser.argument(i, in: bytes)) == nil ? 0 : 1)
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
    private func remember(_ source: UnsafeRawBufferPointer, isLoaded: Bool) -> (script: Script, digest: String)? {
        let digest = ScriptCache.digest(of: source)
        guard let script = state.scripts.withLock({ $0[digest] }) ?? ScriptReader.read(Array(source)) else {
            return nil
        }
        state.scripts.withLock { $0.add(script, digest: digest, isLoaded: isLoaded) }
        return (script, digest)
    }
}
