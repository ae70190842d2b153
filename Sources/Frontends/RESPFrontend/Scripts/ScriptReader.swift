/// Recognises the scripts that a ``Script`` or a ``CounterScript`` can stand for:
///
///     script   = locals ( "return" call | result "return" name | result counter )
///     locals   = { "local" name [ "=" value ] }
///     result   = [ "local" ] name "=" ( call | "tonumber" "(" call ")" )
///     counter  = locals "if" ( test | "(" test ")" ) "then" call "end" "return" count
///     test     = count "==" value | value "==" count
///     count    = name | "tonumber" "(" name ")"
///     call     = ( "redis" | "server" ) "." ( "call" | "pcall" ) "(" value { "," value } [ "," unpack ] ")"
///     unpack   = "unpack" "(" table ")"
///     value    = simple | ( "tonumber" | "tostring" ) "(" simple ")"
///     simple   = string | [ "-" ] number | name | table "[" number "]"
///     table    = "KEYS" | "ARGV"
///
/// A statement may end with a semicolon. A counter's first call is `INCR` or `INCRBY`, its test compares with the
/// amount, and its second call is `EXPIRE` or `PEXPIRE` of the same key.
struct ScriptReader {
    /// Redis turns every argument of a call into text, but to Lua no number equals a string.
    private struct Value: Equatable {
        var argument: Script.Argument
        var isNumber: Bool
    }

    private var rest: ArraySlice<ScriptToken>
    private var locals: [String: Value] = [:]
    /// The local variables, also those without a value.
    private var declared: Set<String> = []

    /// The maximum number of arguments of the call. No request has more.
    private static let maximumArguments = 11
    /// A variable with one of these names would change what the rest of the script means.
    private static let reservedNames: Set<String> = [
        "redis", "server", "KEYS", "ARGV", "unpack", "tonumber", "tostring",
    ]

    /// Nil if the script does anything else.
    static func read(_ tokens: [ScriptToken]) -> RecognisedScript? {
        var reader = ScriptReader(rest: tokens[...])
        guard let script = reader.statements() else { return nil }
        reader.endStatement()
        return reader.rest.isEmpty ? script : nil
    }

    // MARK: Statements

    private mutating func statements() -> RecognisedScript? {
        readLocals()
        if skip(.name("return")) { return call().map { .call($0) } }
        let isLocal: Bool = skip(.name("local"))
        guard let name = variable(), isLocal || declared.contains(name), skip(.sign("=")) else { return nil }
        let isConverted: Bool = skip(.name("tonumber"), .sign("("))
        guard let first = call(), !isConverted || skip(.sign(")")) else { return nil }
        endStatement()
        if !isConverted, skip(.name("return"), .name(name)) { return .call(first) }
        locals[name] = nil
        declared.remove(name)
        readLocals()
        // A later variable of the same name would hide the result.
        return declared.contains(name) ? nil : counter(after: first, count: name).map { .counter($0) }
    }

    /// Reads up to the first statement that is no variable with a plain value.
    private mutating func readLocals() {
        var start: ArraySlice<ScriptToken> = rest
        while skip(.name("local")), let name = variable() {
            let hasValue: Bool = skip(.sign("="))
            let given: Value? = hasValue ? value() : nil
            if hasValue, given == nil { break }
            locals[name] = given
            declared.insert(name)
            endStatement()
            start = rest
        }
        rest = start
    }

    /// The rest of a script whose first call has put its reply into the variable `count`.
    private mutating func counter(after first: Script, count: String) -> CounterScript? {
        let added: [Script.Argument] = first.arguments + (first.command == .incr ? [.literal(Array("1".utf8))] : [])
        guard first.command == .incr || first.command == .incrBy, added.count == 2,
            case .element(let table, let number) = added[0], skip(.name("if")),
            comparedValue(with: count) == Value(argument: added[1], isNumber: true), skip(.name("then")),
            let expiry = call(), expiry.command == .expire || expiry.command == .pexpire, expiry.arguments.count == 2,
            expiry.arguments[0] == added[0]
        else { return nil }
        if case .all = expiry.arguments[1] { return nil }
        endStatement()
        guard skip(.name("end")) else { return nil }
        endStatement()
        guard skip(.name("return")), skip(count: count) else { return nil }
        return CounterScript(
            key: (table, number), amount: added[1], window: expiry.arguments[1],
            unit: expiry.command == .expire ? 1_000 : 1)
    }

    private mutating func comparedValue(with count: String) -> Value? {
        let hasBrackets: Bool = skip(.sign("("))
        let isCountFirst: Bool = skip(count: count)
        guard !isCountFirst || skip(.sign("==")), let value = value(),
            isCountFirst || skip(.sign("==")) && skip(count: count), !hasBrackets || skip(.sign(")"))
        else { return nil }
        return value
    }

    private mutating func endStatement() { _ = skip(.sign(";")) }

    // MARK: Expressions

    private mutating func call() -> Script? {
        guard skip(.name("redis")) || skip(.name("server")), skip(.sign(".")),
            skip(.name("call")) || skip(.name("pcall")), skip(.sign("(")), case .literal(let name) = value()?.argument,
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
            arguments.append(value.argument)
        }
        return skip(.sign(")")) ? Script(command: command, arguments: arguments) : nil
    }

    private mutating func value() -> Value? {
        let isNumber: Bool = skip(.name("tonumber"))
        guard isNumber || skip(.name("tostring")) else { return simpleValue() }
        guard skip(.sign("(")), let value = simpleValue(), skip(.sign(")")) else { return nil }
        return Value(argument: value.argument, isNumber: isNumber)
    }

    private mutating func simpleValue() -> Value? {
        if let table = table() {
            guard skip(.sign("[")), case .number(let digits) = rest.popFirst(), let number = Int(digits),
                skip(.sign("]"))
            else { return nil }
            return Value(argument: .element(table, number), isNumber: false)
        }
        let isNegative = skip(.sign("-"))
        switch rest.popFirst() {
        case .number(let digits) where digits.allSatisfy({ $0.isNumber || $0 == "." }):
            return Value(argument: .literal(Array(((isNegative ? "-" : "") + digits).utf8)), isNumber: true)
        case .string(let text) where !isNegative: return Value(argument: .literal(text), isNumber: false)
        case .name(let name) where !isNegative: return locals[name]
        default: return nil
        }
    }

    private mutating func table() -> Script.Table? {
        guard case .name(let name) = rest.first, let table = Script.Table(rawValue: name) else { return nil }
        rest.removeFirst()
        return table
    }

    private mutating func variable() -> String? {
        guard case .name(let name) = rest.popFirst(), !ScriptReader.reservedNames.contains(name) else { return nil }
        return name
    }

    private mutating func skip(count: String) -> Bool {
        skip(.name(count)) || skip(.name("tonumber"), .sign("("), .name(count), .sign(")"))
    }

    /// Removes the next tokens if they are these.
    private mutating func skip(_ tokens: ScriptToken...) -> Bool {
        guard rest.starts(with: tokens) else { return false }
        rest.removeFirst(tokens.count)
        return true
    }
}
