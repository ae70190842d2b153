import MillraceAccounts

/// Redis's plain commands, for keys that hold integers. Their arguments are checked in its order, with its errors.
extension Session {
    mutating func plain(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        do throws(CommandFault) {
            let (action, reply) = try meaning(of: command, bytes)
            gather(action, keys: 1..<1 + reply.resultCount, reply, bytes)
        } catch {
            if error == .noCache { noteUnsupported(.value, command.text) }
            refuse(.badArguments, "ERR \(error.text)")
        }
    }

    private func meaning(
        of command: CommandName, _ bytes: UnsafeRawBufferPointer
    ) throws(CommandFault) -> (PlainCommand.Action, PlainReply) {
        switch command {
        case .incr, .decr: return (.add(Addition(command == .incr ? 1 : -1)), .number)
        case .incrBy: return (.add(Addition(try number(2, bytes))), .number)
        case .decrBy:
            let amount: Int64 = try number(2, bytes)
            guard amount != .min else { throw CommandFault("decrement would overflow") }
            return (.add(Addition(-amount)), .number)
        case .get: return (.read, .value)
        case .mget: return (.read, .values(parser.argumentCount - 1))
        case .exists: return (.read, .existing(parser.argumentCount - 1))
        case .hgetAll: return (.read, .fields)
        case .ttl, .pttl: return (.read, .left(unit: command == .ttl ? 1_000 : 1))
        case .expireTime, .pexpireTime: return (.read, .end(unit: command == .expireTime ? 1_000 : 1))
        case .del, .unlink: return (.delete, .existing(parser.argumentCount - 1))
        case .clear:
            if let fault = fault(ofClearing: parser.argument(1, in: bytes)) { throw fault }
            return (.deleteGroup, .number)
        case .set: return try set(bytes)
        case .setNX: return (.set(try value(2, bytes), .missing, .never, reads: false), .isDone)
        case .setEx, .psetEx:
            let expiry = try expiry(2, like: command == .setEx ? .expire : .pexpire, in: command, bytes)
            return (.set(try value(3, bytes), .always, expiry, reads: false), .status)
        case .persist: return (.expire(.never, .hasOne), .isDone)
        case .expire, .pexpire, .expireAt, .pexpireAt:
            let conditions: PlainCommand.ExpiryConditions = try expiryConditions(bytes)
            return (.expire(try expiry(2, like: command, in: command, bytes), conditions), .isDone)
        default: preconditionFailure("\(command) is no plain command")
        }
    }

    /// Why the keys that match a pattern cannot be deleted, if so. The log knows only a hash of each key's prefix.
    func fault(ofClearing pattern: UnsafeRawBufferPointer) -> CommandFault? {
        guard pattern.drop(while: { !":*?[\\".utf8.contains($0) }).elementsEqual(":*".utf8) else {
            return CommandFault("Millrace can clear only PREFIX:*, with no colon in the prefix")
        }
        return gathered.scans ? CommandFault("a transaction can clear only one prefix") : nil
    }

    /// `SET key value [NX | XX | IFEQ value | IFNE value] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]`
    private func set(_ bytes: UnsafeRawBufferPointer) throws(CommandFault) -> (PlainCommand.Action, PlainReply) {
        // The last option of each group, with the place of its value.
        var (test, time): ((word: String, at: Int), (word: String, at: Int)) = (("", 0), ("", 0))
        var (reads, at): (Bool, Int) = (false, 3)
        while at < parser.argumentCount {
            let word: String = Session.text(parser.argument(at, in: bytes)).lowercased()
            if word != "nx", word != "xx", word != "get", word != "keepttl" { at += 1 }
            let before: String
            switch word {
            case "nx", "xx", "ifeq", "ifne": (before, test) = (test.word, (word, at))
            case "ex", "px", "exat", "pxat", "keepttl": (before, time) = (time.word, (word, at))
            case "get": (before, reads) = ("", true)
            case "ifdeq", "ifdne": throw CommandFault("Millrace has no digests of values: write IFEQ or IFNE")
            default: throw CommandFault("syntax error")
            }
            guard at < parser.argumentCount, before.isEmpty || before == word else {
                throw CommandFault("syntax error")
            }
            at += 1
        }
        let expiry: PlainCommand.Expiry =
            switch time.word {
            case "": .never
            case "keepttl": .kept
            case "ex", "px": try expiry(time.at, like: time.word == "ex" ? .expire : .pexpire, in: .set, bytes)
            default: try expiry(time.at, like: time.word == "exat" ? .expireAt : .pexpireAt, in: .set, bytes)
            }
        let condition: PlainCommand.Condition =
            switch test.word {
            case "nx": .missing
            case "xx": .present
            case "ifeq": .equal(try value(test.at, bytes))
            case "ifne": .different(try value(test.at, bytes))
            default: .always
            }
        return (.set(try value(2, bytes), condition, expiry, reads: reads), reads ? .value : .status)
    }

    private func expiryConditions(_ bytes: UnsafeRawBufferPointer) throws(CommandFault) -> PlainCommand.ExpiryConditions
    {
        var all: PlainCommand.ExpiryConditions = []
        for i in 3..<parser.argumentCount {
            let word: String = Session.text(parser.argument(i, in: bytes))
            switch word.lowercased() {
            case "nx": all.insert(.hasNone)
            case "xx": all.insert(.hasOne)
            case "gt": all.insert(.isLater)
            case "lt": all.insert(.isEarlier)
            default: throw CommandFault("Unsupported option \(word)")
            }
        }
        guard !all.contains(.hasNone) || all == .hasNone else {
            throw CommandFault("NX and XX, GT or LT options at the same time are not compatible")
        }
        guard !all.contains([.isLater, .isEarlier]) else {
            throw CommandFault("GT and LT options at the same time are not compatible")
        }
        return all
    }

    /// Reads a time as `kind`, one of the family of `EXPIRE`, does. Other commands need one above 0.
    private func expiry(
        _ index: Int, like kind: CommandName, in command: CommandName, _ bytes: UnsafeRawBufferPointer
    ) throws(CommandFault) -> PlainCommand.Expiry {
        let isAbsolute: Bool = kind == .expireAt || kind == .pexpireAt
        let unit: Int64 = kind == .expire || kind == .expireAt ? 1_000 : 1
        let (time, overflow) = try number(index, bytes).multipliedReportingOverflow(by: unit)
        guard !overflow, time > 0 || kind == command, isAbsolute || time <= IncrementOptions.longestExpiry else {
            throw CommandFault("invalid expire time in '\(command.text)' command")
        }
        return isAbsolute ? .at(time) : .after(time)
    }

    private func number(_ index: Int, _ bytes: UnsafeRawBufferPointer) throws(CommandFault) -> Int64 {
        guard let number = Decimal.parseStrictly(parser.argument(index, in: bytes)) else {
            throw CommandFault("value is not an integer or out of range")
        }
        return number
    }

    private func value(_ index: Int, _ bytes: UnsafeRawBufferPointer) throws(CommandFault) -> Int64 {
        guard let number = Decimal.parseStrictly(parser.argument(index, in: bytes)) else { throw .noCache }
        return number
    }
}
