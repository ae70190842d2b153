import HTTPTypes
import MillraceConnections
import MillraceLimiterCore
import NIOCore
import NIOHTTP1

/// A request for tokens that uses no special HTTP features, such as chunks or `Expect`: a `POST /v1/acquire` without an
/// origin, or a proxy's check without a body.
///
/// The event loop of the connection can answer it. Hummingbird handles all other requests.
struct PlainRequest {
    let head: HTTPRequestHead
    /// Nil for `POST /v1/acquire`.
    let check: CheckRequest?
    /// The part of the body that has arrived.
    private(set) var body = ByteBuffer()
    private(set) var host: String?
    private(set) var authorization: String?
    private(set) var invocation: Invocation?
    private(set) var patience: Patience?
    private var automatic: Invocation?
    private var attempt: Attempt?
    private(set) var accept: String?
    private var length: Int?

    /// The maximum length of its body, in bytes. Up to this, a request needs no share of the budget.
    static let maximumBytes = BufferBudget.freeBytes

    /// Nil if the request is not plain.
    init?(_ head: HTTPRequestHead) {
        guard head.version == .http1_1, head.method != .CONNECT else { return nil }
        let isAcquire = head.method == .POST && head.uri == PlainRequest.path
        check = isAcquire ? nil : CheckRequest(head)
        guard isAcquire || check != nil else { return nil }
        self.head = head
        for (name, value) in head.headers where !read(name, value) { return nil }
        invocation = Invocation(chosen: invocation, automatic: automatic, attempt: attempt)
        guard isAcquire ? length ?? .max <= PlainRequest.maximumBytes : length ?? 0 == 0 else { return nil }
    }

    private static let path = Route.acquire.rawValue

    /// Notes a header field if it matters. False if the request is not plain because of it.
    private mutating func read(_ name: String, _ value: String) -> Bool {
        // The length alone rules out nearly all irrelevant fields.
        switch name.utf8.count {
        case 4 where name.isField("host"): return PlainRequest.set(&host, value)
        case 6 where name.isField("accept"): return PlainRequest.set(&accept, value)
        case 6 where name.isField("origin"): return check != nil
        case 6: return !name.isField("expect")
        case 7: return !name.isField("upgrade")
        case 10 where name.isField("connection"): return value.isField("keep-alive")
        case 13 where name.isField("authorization"): return PlainRequest.set(&authorization, value)
        case 13 where check == nil && name.isField("millrace-call"):
            return value.isIntact && PlainRequest.set(&automatic, Invocation(field: value))
        case 14 where name.isField("content-length"): return PlainRequest.set(&length, Int(value))
        case 15 where check == nil && name.isField("idempotency-key"):
            return value.isIntact && PlainRequest.set(&invocation, Invocation(field: value))
        case 16 where check == nil && name.isField("millrace-attempt"):
            return value.isIntact && PlainRequest.set(&attempt, Attempt(value))
        case 17 where check == nil && name.isField("millrace-patience"):
            return PlainRequest.set(&patience, Patience(field: value))
        case 17: return !name.isField("transfer-encoding")
        default: return true
        }
    }

    /// Sets a field that may appear at most once.
    private static func set<Value>(_ field: inout Value?, _ value: Value?) -> Bool {
        guard field == nil else { return false }
        field = value
        return value != nil
    }

    /// Adds a part of the body.
    mutating func add(_ part: inout ByteBuffer) {
        // Nearly all bodies have only one part. An unfinished one must not keep the buffer of the whole read.
        if part.readableBytes == length { body = part } else { body.writeBuffer(&part) }
    }
}

extension String {
    /// Whether this is a valid value of a field. Hummingbird gets a repaired copy of any other, which is another id.
    fileprivate var isIntact: Bool { HTTPField.isValidValue(self) }

    /// Whether this is `name`, in upper or lower case. `name` has only lower-case letters and hyphens.
    fileprivate func isField(_ name: StaticString) -> Bool {
        guard utf8.count == name.utf8CodeUnitCount else { return false }
        var letter = name.utf8Start
        for byte in utf8 {
            guard byte == letter.pointee || byte | 0x20 == letter.pointee && byte >= UInt8(ascii: "A") else {
                return false
            }
            letter += 1
        }
        return true
    }
}
