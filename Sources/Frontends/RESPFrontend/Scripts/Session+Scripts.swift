import MillraceAccounts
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
        switch command == .eval ? remember(first, isLoaded: false) : script(named: first) {
        case .known(let place): evaluate(known: place, keyCount: Int(keyCount), bytes)
        case .call(let script): evaluate(call: script, keyCount: Int(keyCount), bytes)
        case .counter(let script): evaluate(counter: script, keyCount: Int(keyCount), bytes)
        case nil where command == .eval: refuse(.unknownCommands, noteUnknown(script: first))
        case nil:
            noteUnsupported(.script, Session.text(first).lowercased(), awaitsText: true)
            reply { $0.error("NOSCRIPT No matching script. Please use EVAL.") }
        }
    }

    private mutating func evaluate(call script: Script, keyCount: Int, _ bytes: UnsafeRawBufferPointer) {
        let (keys, others) = input(keyCount: keyCount, bytes)
        do throws(CommandFault) {
            call(script.command, try Script.values(of: script.arguments, keys: keys, others: others))
        } catch {
            refuse(.badArguments, "ERR \(error.text)")
        }
    }

    private mutating func evaluate(counter script: CounterScript, keyCount: Int, _ bytes: UnsafeRawBufferPointer) {
        guard allowsKeysWithoutRule() else { return }
        let (keys, others) = input(keyCount: keyCount, bytes)
        do throws(CommandFault) {
            let addition: Addition = try script.addition(keys: keys, others: others)
            let key: Int = 2 + (script.key.table == .keys ? 0 : keyCount) + script.key.number
            gather(.add(addition), keys: key..<key + 1, .number, bytes)
        } catch {
            noteUnsupported(.arguments, "INCR and EXPIRE")
            refuse(.badArguments, "ERR \(error.text)")
        }
    }

    /// `KEYS` and `ARGV`.
    private func input(keyCount: Int, _ bytes: UnsafeRawBufferPointer) -> (keys: [[UInt8]], others: [[UInt8]]) {
        let all: [[UInt8]] = (3..<parser.argumentCount).map { Array(parser.argument($0, in: bytes)) }
        return (Array(all[..<keyCount]), Array(all[keyCount...]))
    }

    /// What the script of an `EVAL` or `EVALSHA` means; nil if it is unknown. It leaves the cache as it is.
    func meaning(ofScript bytes: UnsafeRawBufferPointer, isText: Bool) -> RecognisedScript? {
        let first: UnsafeRawBufferPointer = parser.argument(1, in: bytes)
        if let place = options.scripts.place(of: first, isText: isText) { return .known(place) }
        return isText ? options.scripts.recognise(first) : script(named: first)
    }

    /// Tells operators of a script, and returns the error for its client.
    private func noteUnknown(script: UnsafeRawBufferPointer) -> String {
        let digest: String = ScriptCache.digest(of: script)
        noteUnsupported(.script, digest)
        let plain: [UInt8]? = ScriptToken.all(in: Array(script)).map(ScriptToken.plainText)
        let fingerprint: String = plain?.withUnsafeBytes { " (fingerprint \(ScriptCache.digest(of: $0)))" } ?? ""
        return "ERR Millrace runs no Lua, and does not know the script \(digest)\(fingerprint): see --redis-script in "
            + "docs/guides/libraries.md. Any other script may count with INCR and EXPIRE, without arithmetic, "
            + "or only return one call, such as: "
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

    private func script(named digest: UnsafeRawBufferPointer) -> RecognisedScript? {
        let digest = Session.text(digest).lowercased()
        return state.scripts.withLock { $0[digest] }
    }

    /// Puts a script into the cache. Nil if it is not recognised.
    private func remember(_ source: UnsafeRawBufferPointer, isLoaded: Bool) -> RecognisedScript? {
        let digest = ScriptCache.digest(of: source)
        guard let script = state.scripts.withLock({ $0[digest] }) ?? options.scripts.recognise(source) else {
            return nil
        }
        state.scripts.withLock { $0.add(script, digest: digest, isLoaded: isLoaded) }
        state.unsupported.withLock { $0.recognised(digest) }
        return script
    }
}
