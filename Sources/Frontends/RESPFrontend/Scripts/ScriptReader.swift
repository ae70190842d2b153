/// Recognises the scripts that a ``Script`` can stand for:
///
///     script   = { "local" name "=" value } ( "return" call | "local" name "=" call "return" name )
///     call     = ( "redis" | "server" ) "." ( "call" | "pcall" ) "(" value { "," value } [ "," unpack ] ")"
///     unpack   = "unpack" "(" table ")"
///     value    = simple | ( "tonumber" | "tostring" ) "(" simple ")"
///     simple   = string | [ "-" ] number | name | table "[" number "]"
///     table    = "KEYS" | "ARGV"
///
/// A statement may end with a semicolon.
struct ScriptReader {
    private var rest: ArraySlice<ScriptToken>
    private var locals: [String: Script.Argument] = [:]

    /// The maximum number of arguments of the call. No request has more.
    private static let maximumArguments = 11
    /// A variable with one of these names would change what the rest of the script means.
    private static let reservedNames: Set<String> = [
        "redis", "server", "KEYS", "ARGV", "unpack", "tonumber", "tostring",
    ]

    /// Nil if the script does anything else than to return the reply to one request.
    static func read(_ source: [UInt8]) -> Script? {
        guard let tokens = ScriptToken.all(in: source) else { return nil }
        var reader = ScriptReader(rest: tokens[...])
        guard let script = reader.statements() else { return nil }
        _ = reader.skip(.sign(";"))
        return reader.rest.isEmpty ? script : nil
    }

    private mutating func statements() -> Script? {
        while skip(.name("local")) {
            guard case .name(let name) = rest.popFirst(), !ScriptReader.reservedNames.contains(name), skip(.sign("="))
            else { return nil }
            if rest.first == .name("redis") || rest.first == .name("server") {
                let script = call()
                _ = skip(.sign(";"))
                return skip(.name("return")) && skip(.name(name)) ? script : nil
            }
            guard let value = value() else { return nil }
            locals[name] = value
            _ = skip(.sign(";"))
        }
        return skip(.name("return")) ? call() : nil
    }

    private mutating func call() -> Script? {
        guard skip(.name("redis")) || skip(.name("server")), skip(.sign(".")),
            skip(.name("call")) || skip(.name("pcall")), skip(.sign("(")), case .literal(let name) = value(),
            let command = name.withUnsafeBytes({ CommandName($0) }), command.isRequest
        else { return nil }
        var arguments: [Script.Argument] = []
        while arguments.count < ScriptReader.maximumArguments, skip(.sign(",")) {
            if skip(.name("unpack")) {
                guard skip(.sign("(")), let table = table(), skip(.sign(")")) else { return nil }
                arguments.append(.all(table))
                break
            }
            guard let value = value() else { return nil }
            arguments.append(value)
        }
        return skip(.sign(")")) ? Script(command: command, arguments: arguments) : nil
    }

    private mutating func value() -> Script.Argument? {
        // Redis turns every argument of a call back into text.
        guard skip(.name("tonumber")) || skip(.name("tostring")) else { return simpleValue() }
        guard skip(.sign("(")), let value = simpleValue(), skip(.sign(")")) else { return nil }
        return value
    }

    private mutating func simpleValue() -> Script.Argument? {
        if let table = table() {
            guard skip(.sign("[")), case .number(let digits) = rest.popFirst(), let number = Int(digits),
                skip(.sign("]"))
            else { return nil }
            return .element(table, number)
        }
        let isNegative = skip(.sign("-"))
        switch rest.popFirst() {
        case .number(let digits): return .literal(Array(((isNegative ? "-" : "") + digits).utf8))
        case .string(let text) where !isNegative: return .literal(text)
        case .name(let name) where !isNegative: return locals[name]
        default: return nil
        }
    }

    private mutating func table() -> Script.Table? {
        guard case .name(let name) = rest.first, let table = Script.Table(rawValue: name) else { return nil }
        rest.removeFirst()
        return table
    }

    /// Removes the next token if it is this one.
    private mutating func skip(_ token: ScriptToken) -> Bool {
        guard rest.first == token else { return false }
        rest.removeFirst()
        return true
    }
}
