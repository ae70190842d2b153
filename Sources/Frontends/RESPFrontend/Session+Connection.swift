import MillraceAccessTokens
import MillraceConnections

/// The commands that Redis clients send when they connect. The replies are those of Redis 7.
extension Session {
    /// Answers all commands except requests for tokens.
    mutating func other(_ command: CommandName, _ bytes: UnsafeRawBufferPointer) {
        switch command {
        case .multi:
            transaction = Transaction()
            output.simple("OK")
        case .exec, .discard: fail("ERR \(command.text.uppercased()) without MULTI")
        case .script: script(bytes)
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
        case .role: role()
        case .module: listModules(bytes)
        case .readOnly, .readWrite: output.simple("OK")
        case .sentinel: sentinel(bytes)
        case .subscribe, .patternSubscribe: subscribe(command, bytes)
        case .unsubscribe, .patternUnsubscribe: unsubscribe(command, bytes)
        case .post, .host:
            // A browser sends an HTTP request because of a web page. Its lines must not be executed as commands.
            counts.add(.protocolErrors)
            end()
        default: preconditionFailure("requests about tokens, slots and keys are handled elsewhere")
        }
    }

    mutating func fail(_ text: String, _ counter: RESPCounter = .badArguments) {
        counts.add(counter)
        output.error(text)
    }

    func argument(_ index: Int, _ bytes: UnsafeRawBufferPointer) -> String {
        String(decoding: parser.argument(index, in: bytes), as: UTF8.self)
    }

    private mutating func ping(_ bytes: UnsafeRawBufferPointer) {
        switch parser.argumentCount {
        case 1...2 where onlyListens:
            output.array(count: 2)
            output.bulk("pong")
            if parser.argumentCount == 2 { output.bulk(parser.argument(1, in: bytes)) } else { output.bulk("") }
        case 1: output.simple("PONG")
        case 2: output.bulk(parser.argument(1, in: bytes))
        default: fail(wrongNumberText(.ping))
        }
    }

    private mutating func select(_ bytes: UnsafeRawBufferPointer) {
        guard let number = Decimal.parse(parser.argument(1, in: bytes)) else {
            return fail("ERR value is not an integer or out of range")
        }
        guard let database = Database(number) else {
            return fail("ERR DB index is out of range; use 0 to \(Database.count - 1)")
        }
        self.database = database
        output.simple("OK")
    }

    private mutating func reset() {
        (identity, database, transaction, subscriptions) = (Identity(), .first, nil, Subscriptions())
        isTracking = false
        output.version = .resp2
        logOut()
        output.simple("RESET")
    }

    // MARK: Logging in

    /// Forgets who the client is. It must log in again if the node needs that.
    mutating func logOut() {
        token = nil
        clearance = options.access.isOpen ? .all : .nothing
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
            refuseLogin("WRONGPASS invalid username-password pair or user is disabled.")
            return false
        }
        guard !token.decides.isEmpty else {
            refuseLogin("NOPERM " + token.refusal(lacking: .decide))
            return false
        }
        self.token = token
        clearance = token.decides.isAll ? .all : .someRules
        parser.limits = .standard
        return true
    }

    private mutating func refuseLogin(_ text: String) {
        noteRejection(.accessToken, text)
        fail(text, .notAuthenticated)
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
}
