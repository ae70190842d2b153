/// A bucket key built from several strings. Different lists of strings give different keys.
///
/// A single string is its own key. Several are joined with `/`. Inside them, `/` is written as `%2F` and `%` as `%25`.
public struct BucketKey: Hashable, Sendable {
    private var first = ""
    private var joined: [UInt8] = []
    private var count = 0

    public init() {}

    public mutating func append(_ text: String) {
        count += 1
        if count == 1 {
            first = text
            return
        }
        if count == 2 { BucketKey.escape(first, into: &joined) }
        joined.append(UInt8(ascii: "/"))
        BucketKey.escape(text, into: &joined)
    }

    public var bytes: [UInt8] { count < 2 ? Array(first.utf8) : joined }

    private static func escape(_ text: String, into bytes: inout [UInt8]) {
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "/"): bytes += "%2F".utf8
            case UInt8(ascii: "%"): bytes += "%25".utf8
            default: bytes.append(byte)
            }
        }
    }
}
