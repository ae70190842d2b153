import AccessTokens

/// The commands that Redis clients send when they connect. The replies are those of Redis 7.
extension Session {
    /// Answers all commands except requests for tokens.
    mutating func other(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        switch command {
        case .throttle, .acquire, .gcra, .enter, .renew, .leave:
            preconditionFailure("requests for tokens and slots are handled elsewhere")
        case .ping: ping(bytes)
        case .echo: output.bulk(parser.argument(1, in: bytes))
        case .hello: hello(bytes)
        case .auth: auth(bytes)
        case .quit:
            output.simple("OK")
            end()
        case .reset: reset()
        case .command: describeCommands(bytes)
        case .client: client(bytes)
        case .info: info(bytes)
        case .select: select(bytes)
        case .post, .host:
            // A browser sends an HTTP request because of a web page. Its lines must not be executed as commands.
            counts.add(.protocolErrors)
            end()
        }
    }

    mutating func fail(_ text: String, _ counter: RESPCounter = .badArguments) {
        counts.add(counter)
        output.error(text)
    }

    private func argument(_ index: Int, _ bytes: UnsafeRawBufferPointer) -> String {
        String(decoding: parser.argument(index, in: bytes), as: UTF8.self)
    }

    private mutating func ping(_ bytes: UnsafeRawBufferPointer) {
        switch parser.argumentCount {
        case 1: output.simple("PONG")
        case 2: output.bulk(parser.argument(1, in: bytes))
        default: fail(wrongNumberText(.ping))
        }
    }

    private mutating func select(_ bytes: UnsafeRawBufferPointer) {
        switch Decimal.parse(parser.argument(1, in: bytes)) {
        case 0: output.simple("OK")
        case nil: fail("ERR value is not an integer or out of range")
        default: fail("ERR DB index is out of range")
        }
    }

    private mutating func reset() {
        identity = Identity()
        output.version = .resp2
        logOut()
        output.simple("RESET")
    }

    // MARK: Logging in

    /// Forgets who the client is. It must log in again if the node needs that.
    mutating func logOut() {
        token = nil
        isAuthenticated = options.access.isOpen
        parser.limits = isAuthenticated ? .standard : .beforeAuthentication
    }

    /// `AUTH [username] password`
    private mutating func auth(_ bytes: UnsafeRawBufferPointer) {
        switch parser.argumentCount {
        case 2:
            guard !options.access.isOpen else {
                return fail(
                    "ERR AUTH <password> called without any password configured for the default user. Are you sure "
                        + "your configuration is correct?")
            }
            if logIn(user: nil, password: 1, bytes) { output.simple("OK") }
        case 3: if logIn(user: 1, password: 2, bytes) { output.simple("OK") }
        default: fail("ERR syntax error")
        }
    }

    /// Checks the user and the password at these arguments. Adds an error if they are wrong.
    ///
    /// The password is a token or the port's own password. The user is the token's name, or `default`, which Redis
    /// clients send if they have only a password.
    private mutating func logIn(user: Int?, password: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let name = user.map { Session.text(parser.argument($0, in: bytes)) }.flatMap { $0 == "default" ? nil : $0 }
        if options.access.isOpen, name == nil { return true }
        guard let token = options.access.token(parser.argument(password, in: bytes), name: name) else {
            fail("WRONGPASS invalid username-password pair or user is disabled.", .notAuthenticated)
            return false
        }
        guard token.allows(.decide) else {
            fail("NOPERM the token '\(token.name)' does not have the scope 'decide'", .notAuthenticated)
            return false
        }
        self.token = token
        isAuthenticated = true
        parser.limits = .standard
        return true
    }

    /// `HELLO [protover [AUTH username password] [SETNAME clientname]]`
    private mutating func hello(_ bytes: UnsafeRawBufferPointer) {
        var version = output.version
        var name: String?
        var credentials: Int?
        if parser.argumentCount > 1 {
            guard let number = Decimal.parse(parser.argument(1, in: bytes)) else {
                return fail("ERR Protocol version is not an integer or out of range")
            }
            guard let wanted = ProtocolVersion(rawValue: number) else {
                return fail("NOPROTO unsupported protocol version")
            }
            version = wanted
        }
        var at = 2
        while at < parser.argumentCount {
            let option = Session.text(parser.argument(at, in: bytes))
            let left = parser.argumentCount - at - 1
            if option.lowercased() == "auth", left >= 2 {
                credentials = at + 1
                at += 3
            } else if option.lowercased() == "setname", left >= 1 {
                name = argument(at + 1, bytes)
                guard Session.isName(name!) else { return fail(Session.badNameText("Client names")) }
                at += 2
            } else {
                return fail("ERR Syntax error in HELLO option '\(Session.text(parser.argument(at, in: bytes)))'")
            }
        }
        if let credentials {
            guard logIn(user: credentials, password: credentials + 1, bytes) else { return }
        }
        guard isAuthenticated else {
            return fail(
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH "
                    + "<user> <pass> option can be used to authenticate the client and select the RESP protocol "
                    + "version at the same time",
                .notAuthenticated)
        }
        if let name { identity.name = name }
        output.version = version
        describeServer()
    }

    private mutating func describeServer() {
        output.map(count: 7)
        output.bulk("server")
        output.bulk("millrace")
        output.bulk("version")
        output.bulk(options.version)
        output.bulk("proto")
        output.integer(output.version.rawValue)
        output.bulk("id")
        output.integer(Int64(clientID))
        output.bulk("mode")
        output.bulk("standalone")
        output.bulk("role")
        output.bulk("master")
        output.bulk("modules")
        output.array(count: 0)
    }

    // MARK: CLIENT

    /// The maximum length of the name of a client or its library, in bytes.
    private static let maximumNameLength = 1024

    private static func isName(_ name: String) -> Bool {
        name.utf8.count <= maximumNameLength && name.utf8.allSatisfy { (0x21...0x7e).contains($0) }
    }

    private static func badNameText(_ what: String) -> String {
        "ERR \(what) cannot contain spaces, newlines or special characters."
    }

    private mutating func client(_ bytes: UnsafeRawBufferPointer) {
        let given = Session.text(parser.argument(1, in: bytes))
        let subcommand = given.lowercased()
        let wanted: Int? =
            switch subcommand {
            case "setinfo": 4
            case "setname": 3
            case "getname", "id", "info": 2
            default: nil
            }
        guard let wanted else {
            return fail(
                "ERR unknown subcommand '\(Session.text(parser.argument(1, in: bytes)))'. Try CLIENT HELP.",
                .unknownCommands)
        }
        guard parser.argumentCount == wanted else {
            return fail("ERR wrong number of arguments for 'client|\(subcommand)' command")
        }
        switch subcommand {
        case "setinfo": setInfo(bytes)
        case "setname":
            let name = argument(2, bytes)
            guard Session.isName(name) else { return fail(Session.badNameText("Client names")) }
            identity.name = name
            output.simple("OK")
        case "getname": if identity.name.isEmpty { output.null() } else { output.bulk(identity.name) }
        case "id": output.integer(Int64(clientID))
        default:
            output.verbatim(
                "id=\(clientID) addr=\(peer) name=\(identity.name) db=0 resp=\(output.version.rawValue) user=default "
                    + "lib-name=\(identity.libraryName) lib-ver=\(identity.libraryVersion)\n")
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
