import NIOCore

/// Makes the calls of a ``Flood``, and reads their answers. A *round* is the calls that a connection sends together.
struct FloodCalls: Sendable {
    private enum Source {
        case form(RequestForm)
        case grpc(GRPCLoad)
    }

    let depth: Int
    let connections: Int
    let framing: LoadGenerator.Framing
    private let way: FloodWay
    private var source: Source

    init(_ way: FloodWay, _ limit: FloodLimit, rule: FloodLimit.Rule, depth: Int, connections: Int) throws {
        (self.way, self.depth, self.connections) = (way, depth, connections)
        // In Redis, only the keys that begin with c are in the books.
        let key: String = (rule == .flooded ? "c" : "q") + String(repeating: "~", count: String(limit.keys).count - 1)
        func pipeline(_ command: [UInt8]) -> Source {
            .form(RequestForm(Array(repeatElement(command, count: depth).joined())))
        }
        switch way {
        case .http, .batches:
            framing = .http
            source = .form(FloodCalls.form(#""rule":"\#(rule)","key":"\#(key)""#, limit, depth: depth))
        case .resp:
            framing = .lines(6)
            let id: [String] = limit == .meter ? ["ID", RequestForm.id] : []
            source = pipeline(respCommand(["MR.ACQUIRE", rule.rawValue, key] + id))
        case .grpc:
            framing = .grpc
            source = .grpc(try Bench.GRPC.load(of: rule.rawValue, keys: limit.keys, connections: connections))
        case .redis:
            framing = .lines(limit == .meter ? 1 : 3)
            let increx: [String] = ["INCREX", key, "UBOUND", "1000", "EX", "1", "ENX"]
            source = pipeline(limit == .meter ? RedisCaller.bill(key) : respCommand(increx))
        }
    }

    /// The answers that end a round.
    var answers: Int { way == .batches ? 1 : depth }

    /// Whether the bytes of a refused round can be sent again. Those of HTTP/2 name their streams.
    var canRepeat: Bool { way != .grpc }

    /// New calls. Each connection counts its rounds from 0.
    mutating func request(_ round: Int, of connection: Int) -> ByteBuffer {
        switch source {
        case .form(var form):
            form.draw()
            source = .form(form)
            return ByteBuffer(bytes: form.bytes)
        case .grpc(let load):
            var request = ByteBuffer()
            for call in round * depth..<(round + 1) * depth {
                request.writeBytes(load.call(call * connections + connection))
            }
            return request
        }
    }

    /// Reads a whole round's answers. The counters are those of the connection before the round, and after it.
    func tally(of answer: AnswerBytes, before: AnswerCounter, after: AnswerCounter) -> FloodTally {
        func count(_ text: String) -> Int { answer.places(after: text).count }
        let errors: Int = after.errors - before.errors
        let admitted: Int =
            switch way {
            case .http: 1 - errors - count("HTTP/1.1 429")
            case .batches: count(#""status":200"#)
            case .resp: count("*5\r\n:0\r\n")
            case .grpc: after.frames.admitted - before.frames.admitted
            case .redis: depth - errors - count(":-1")
            }
        guard admitted < depth else { return FloodTally(admitted: depth) }
        let refused: Int =
            switch way {
            // An error of the request is that of all its calls.
            case .http, .batches: (errors > 0 ? depth : 1) * count("nothing was counted") + count(#""allowed":false"#)
            case .resp: count("nothing was counted") + count("*5\r\n:1\r\n")
            case .grpc, .redis: depth - errors - admitted
            }
        return FloodTally(admitted: admitted, refused: refused, unknown: depth - admitted - refused)
    }

    private static func form(_ fields: String, _ limit: FloodLimit, depth: Int) -> RequestForm {
        guard limit == .rate else { return MillraceCaller.form(fields: fields, depth: depth) }
        let call: String = "{\(fields)}"
        guard depth > 1 else { return RequestForm(MillraceCaller.post("acquire", head: "", body: call)) }
        return RequestForm(MillraceCaller.batch(Array(repeating: call, count: depth)))
    }
}
