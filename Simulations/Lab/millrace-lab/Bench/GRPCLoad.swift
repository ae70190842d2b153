import MillraceBasics

/// Calls of `ShouldRateLimit` that differ in six digits, as the bytes of HTTP/2. `h2load` cannot do this: it sends the
/// same message over and over.
struct GRPCLoad {
    /// What comes before the digits in a message, and after them.
    let message: ([UInt8], [UInt8])
    let keys: Int
    let connections: Int

    /// The bytes of the n-th call of all connections.
    func call(_ n: Int) -> [UInt8] {
        let stream = UInt32(truncatingIfNeeded: 2 * (n / connections) + 1)
        let digits = String(100_000 + SplitMix64.mix(UInt64(n)) % UInt64(keys)).utf8
        let length = message.0.count + digits.count + message.1.count
        let prefix: [UInt8] = [0, 0, 0, UInt8(length >> 8), UInt8(length & 0xFF)]
        let head = GRPCLoad.frame(1, GRPCLoad.head, flags: 0x4, of: stream)
        let data = GRPCLoad.frame(0, prefix + message.0 + digits + message.1, flags: 0x1, of: stream)
        return (stream == 1 ? GRPCLoad.beginning : []) + head + data
    }

    private static func frame(_ type: UInt8, _ payload: [UInt8], flags: UInt8 = 0, of stream: UInt32 = 0) -> [UInt8] {
        let length = payload.count
        let id = (0..<4).map { UInt8(truncatingIfNeeded: stream >> (24 - 8 * UInt32($0))) }
        return [0, UInt8(length >> 8), UInt8(length & 0xFF), type, flags] + id + payload
    }

    /// The connection preface: empty settings, an acknowledgement of the server's settings, and a window for any number
    /// of responses.
    private static let beginning: [UInt8] =
        Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + frame(4, []) + frame(4, [], flags: 0x1)
        + frame(8, [0x7F, 0xFF, 0, 0])

    /// The header fields, uncompressed except for names in the static table (RFC 7541, appendix A).
    private static let head: [UInt8] =
        [0x83, 0x86] + field([0x04], "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit")
        + field([0x01], "127.0.0.1") + field([0x0F, 0x10], "application/grpc")
        + field([0x00, 2] + "te".utf8, "trailers")

    private static func field(_ name: [UInt8], _ value: String) -> [UInt8] {
        name + [UInt8(value.utf8.count)] + value.utf8
    }
}

/// Counts the calls that a server has answered on an HTTP/2 connection.
struct FrameCounter {
    private var head: [UInt8] = []
    private var payloadLeft = 0
    /// The value of ``payloadLeft`` at a message's overall code; 0 in other frames.
    private var codeAt: Int = 0
    private(set) var callsWithoutMessage = 0
    /// The calls whose overall code is OK.
    private(set) var admitted: Int = 0

    /// Returns the number of calls that end in these bytes.
    mutating func count(_ bytes: UnsafeRawBufferPointer) -> Int {
        var (answers, i) = (0, 0)
        while i < bytes.count {
            if payloadLeft > 0 {
                let taken = min(payloadLeft, bytes.count - i)
                let code: Int = payloadLeft - codeAt
                if (0..<taken).contains(code), bytes[i + code] == 1 { admitted += 1 }
                payloadLeft -= taken
                i += taken
                continue
            }
            head.append(bytes[i])
            i += 1
            guard head.count == 9 else { continue }
            payloadLeft = Int(head[0]) << 16 | Int(head[1]) << 8 | Int(head[2])
            // The code follows the five bytes of the message's length, and the tag of its first field.
            codeAt = head[3] == 0 ? max(0, payloadLeft - 6) : 0
            // A frame with data, or header fields that end the stream.
            if head[3] == 0 { callsWithoutMessage -= 1 }
            if head[3] == 1, head[4] & 0x1 != 0 {
                answers += 1
                callsWithoutMessage += 1
            }
            head.removeAll(keepingCapacity: true)
        }
        return answers
    }
}
