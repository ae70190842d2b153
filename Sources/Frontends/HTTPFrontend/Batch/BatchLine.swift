import MillraceAccessTokens
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// The line in which a batch waits at the ``BatchDoor``. Its first call says which one that is.
struct BatchLine {
    /// The hash of that call's first rule; 0 if it has no known one.
    private(set) var rule: UInt64 = 0
    /// Whether that call asks for tokens. Commits, undos and charges have their own line, so no flood holds them up.
    private(set) var asksForTokens: Bool = false
    private let directory: RuleDirectory?
    /// A caller cannot wait in the line of another team's rule.
    private let reach: RuleReach

    private enum Object { case batch, call, permit }

    var number: UInt64 { asksForTokens ? rule : .max }

    /// Reads no further than the first call. What is wrong with a body is found after its turn.
    init(of body: ByteBuffer, in directory: RuleDirectory?, within reach: RuleReach = .all) {
        (self.directory, self.reach) = (directory, reach)
        var json = JSONScanner()
        try? read(.batch, &json, body.readableBytesUInt8Span)
    }

    private mutating func read(_ object: Object, _ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let name: JSONScanner.Text = try json.exactName(body)
            if object == .batch, name.is("calls", in: body) {
                try readList(of: .call, &json, body)
            } else if object == .call, name.is("permits", in: body) {
                try readList(of: .permit, &json, body)
            } else if object == .call, name.is("do", in: body) {
                guard let verb = try json.stringOrNull(body, field: "do") else { return }
                asksForTokens = verb.is("acquire", in: body) || verb.is("reserve", in: body)
            } else if rule == 0, name.is("rule", in: body) {
                let text: [UInt8] = try json.string(body, field: "rule").bytes(in: body)
                guard reach.includes(bytes: text) else { return }
                rule = directory?.bucket(rule: text.span.bytes, key: text.span.bytes)?.ruleHash ?? 0
            } else {
                try json.skipValue(body)
            }
        }
    }

    private mutating func readList(of object: Object, _ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError)
    {
        try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            guard object == .call else { return try read(object, &json, body) }
            asksForTokens = true
            try read(.call, &json, body)
            throw json.error("the other calls do not matter", body)
        }
    }
}
