import MillraceEnvoyRateLimit
import MillraceLimiterCore
import NIOCore

/// The header field `grpc-timeout`: up to eight digits and a unit, such as `20m` for 20 milliseconds.
enum CallTimeout {
    /// The longest timeout: an hour. Longer ones count as this.
    static let maximum = TimeAmount.hours(1)

    static func parse(_ text: String) throws(CallFailure) -> TimeAmount {
        let (digits, unit) = (text.utf8.dropLast(), text.utf8.last)
        let isNumber =
            (1...8).contains(digits.count) && digits.allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        guard isNumber, let number = Int64(String(text.dropLast())), let unit, let length = nanoseconds(unit) else {
            throw CallFailure(
                .invalidArgument,
                "the timeout is '\(text.prefix(20))': send up to eight digits and one of H, M, S, m, u and n")
        }
        return min(maximum, .nanoseconds((Amount(number) * length).value))
    }

    private static func nanoseconds(_ unit: UInt8) -> Int64? {
        switch unit {
        case UInt8(ascii: "H"): 3_600_000_000_000
        case UInt8(ascii: "M"): 60_000_000_000
        case UInt8(ascii: "S"): 1_000_000_000
        case UInt8(ascii: "m"): 1_000_000
        case UInt8(ascii: "u"): 1_000
        case UInt8(ascii: "n"): 1
        default: nil
        }
    }
}
