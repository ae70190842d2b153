/// A Lua script that only returns the reply to one request, such as `CL.THROTTLE`.
///
/// Clients without a method for a command send it this way. Millrace recognises such scripts, and runs no Lua.
struct Script: Sendable {
    /// An argument of the call.
    enum Argument: Equatable, Sendable {
        case literal([UInt8])
        /// `KEYS[n]` or `ARGV[n]`, counted from 1.
        case element(Table, Int)
        /// `unpack(KEYS)` or `unpack(ARGV)`.
        case all(Table)
    }

    /// The tables in which a script gets its input.
    enum Table: String, Sendable {
        case keys = "KEYS"
        case arguments = "ARGV"
    }

    var command: CommandName
    var arguments: [Argument]

    /// What arguments stand for with this input.
    static func values(of arguments: [Argument], keys: [[UInt8]], others: [[UInt8]]) throws(CommandFault) -> [[UInt8]] {
        var result: [[UInt8]] = []
        for argument in arguments {
            switch argument {
            case .literal(let bytes): result.append(bytes)
            case .all(let table): result += table == .keys ? keys : others
            case .element(let table, let number):
                let elements = table == .keys ? keys : others
                guard elements.indices.contains(number - 1) else {
                    throw CommandFault("the script uses \(table.rawValue)[\(number)], which the command does not have")
                }
                result.append(elements[number - 1])
            }
        }
        return result
    }
}
