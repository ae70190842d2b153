import MillraceSystemCalls
import Synchronization

/// The value of the `Date` header field (RFC 9110, section 5.6.7). It is formatted once a second.
final class HTTPDate: Sendable {
    private struct Cached {
        var second = Int64.min
        var text = ""
    }

    private let cached = Mutex(Cached())

    /// Milliseconds since 1970, according to the system's calendar clock. No decision depends on this value.
    static var milliseconds: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000
    }

    /// The current date according to the system's calendar clock.
    var now: String {
        let second = HTTPDate.milliseconds / 1_000
        return cached.withLock { cached in
            if cached.second != second { cached = Cached(second: second, text: HTTPDate.text(second)) }
            return cached.text
        }
    }

    /// Formats a time in seconds since 1970, such as `Sun, 06 Nov 1994 08:49:37 GMT`.
    ///
    /// The names are English, since a node never sets a locale. Foundation would need ICU for them.
    static func text(_ second: Int64) -> String {
        var (time, parts): (time_t, tm) = (time_t(second), tm())
        gmtime_r(&time, &parts)
        var text = [CChar](repeating: 0, count: 40)
        let length: Int = strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
        return String(decoding: text[..<length].map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
}
