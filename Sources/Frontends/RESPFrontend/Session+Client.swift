/// `CLIENT`: what a client says about itself.
extension Session {
    /// The maximum length of the name of a client or its library, in bytes.
    private static let maximumNameLength = 1024

    static func isName(_ name: String) -> Bool {
        name.utf8.count <= maximumNameLength && name.utf8.allSatisfy { (0x21...0x7e).contains($0) }
    }

    static func badNameText(_ what: String) -> String {
        "ERR \(what) cannot contain spaces, newlines or special characters."
    }

    private static let clientSubcommands: [Subcommand] = [
        Subcommand("ID"), Subcommand("INFO"), Subcommand("GETNAME"), Subcommand("SETNAME name"),
        Subcommand("SETINFO LIB-NAME|LIB-VER value"), Subcommand("TRACKING ON|OFF [option ...]"),
        Subcommand("CACHING YES|NO"), Subcommand("NO-EVICT ON|OFF"), Subcommand("NO-TOUCH ON|OFF"),
        Subcommand("CAPA capability [capability ...]"),
    ]

    mutating func client(_ bytes: UnsafeRawBufferPointer) {
        guard let subcommand = subcommand(of: .client, among: Session.clientSubcommands, bytes) else { return }
        switch subcommand {
        case "setinfo": setInfo(bytes)
        case "tracking": setTracking(bytes)
        case "setname":
            let name = argument(2, bytes)
            guard Session.isName(name) else { return fail(Session.badNameText("Client names")) }
            identity.name = name
            output.simple("OK")
        case "getname": if identity.name.isEmpty { output.null() } else { output.bulk(identity.name) }
        case "id": output.integer(Int64(clientID))
        case "info":
            output.verbatim(
                "id=\(clientID) addr=\(peer) name=\(identity.name) db=\(database.number) "
                    + "resp=\(output.version.rawValue) user=default lib-name=\(identity.libraryName) "
                    + "lib-ver=\(identity.libraryVersion)\n")
        // The others are about data, and hold without any work: nothing stays cached, and nothing is redirected.
        default: output.simple("OK")
        }
    }

    private mutating func setInfo(_ bytes: UnsafeRawBufferPointer) {
        let attribute = Session.text(parser.argument(2, in: bytes)).lowercased()
        let value = argument(3, bytes)
        guard attribute == "lib-name" || attribute == "lib-ver" else {
            return fail("ERR Unrecognized option '\(Session.text(parser.argument(2, in: bytes)))'")
        }
        guard Session.isName(value) else { return fail(Session.badNameText(attribute)) }
        if attribute == "lib-name" { identity.libraryName = value } else { identity.libraryVersion = value }
        output.simple("OK")
    }
}
