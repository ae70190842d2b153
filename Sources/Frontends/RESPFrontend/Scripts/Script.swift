/// A Lua script that only returns the reply to one request, such as `CL.THROTTLE`.
///
/// Clients without a method for a command send it this way. Millrace recognises such scripts, and runs no Lua.
struct Script: Sendable {
    /// An argument of the call.
    enum Argument: Sendable {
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

    /// The script reads an element that the client did not send.
    struct MissingElement: Error {
        let name: String
    }

    var command: CommandName
    var arguments: [Argument]

    /// The arguments of the call for this input.
    func arguments(keys: [[UInt8]], others: [[UInt8]]) throws(MissingElement) -> [[UInt8]] {
        var result: [[UInt8]] = []
        for argument in arguments {
            switch argument {
            case .literal(let bytes): result.append(bytes)
            case .all(let table): result += table == .keys ? keys : others
            case .element(let table, let number):
                let elements = table == .keys ? keys : others
                guard elements.indices.contains(number - 1) else {
                    throw MissingElement(name: "\(table.rawValue)[\(number)]")
                }
                result.append(elements[number - 1])
            }
        }
        return result
    }
}
