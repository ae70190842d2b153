/// A subcommand, such as `SETNAME` of `CLIENT`.
struct Subcommand {
    /// The line that `HELP` shows.
    let usage: String
    /// In lower case.
    let name: String
    /// How many arguments may follow the name.
    let arguments: ClosedRange<Int>

    /// Reads the name and the arguments from `usage`. Optional arguments are in brackets at its end.
    init(_ usage: String) {
        let words = usage.split(separator: " ")
        let needed = words.prefix { !$0.hasPrefix("[") }.count - 1
        self.usage = usage
        name = words[0].lowercased()
        arguments = needed...(usage.hasSuffix("...]") ? .max : words.count - 1)
    }
}

extension Session {
    /// The name of the subcommand that the client asks for. Nil if the reply is written already: help, or an error.
    mutating func subcommand(of command: CommandName, among known: [Subcommand], _ bytes: UnsafeRawBufferPointer)
        -> String?
    {
        let given = Session.text(parser.argument(1, in: bytes))
        let (name, title) = (given.lowercased(), command.text.uppercased())
        if name == "help" {
            output.array(count: known.count)
            for subcommand in known { output.bulk("\(title) \(subcommand.usage)") }
            return nil
        }
        guard let subcommand = known.first(where: { $0.name == name }) else {
            fail("ERR unknown subcommand '\(given)'. Try \(title) HELP.", .unknownCommands)
            return nil
        }
        guard subcommand.arguments.contains(parser.argumentCount - 2) else {
            fail("ERR wrong number of arguments for '\(command.text)|\(name)' command")
            return nil
        }
        return name
    }
}
