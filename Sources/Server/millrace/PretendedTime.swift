import ArgumentParser
import MillraceRuleFiles

/// A time for the clock of `millrace dev`, in nanoseconds since 1970.
struct PretendedTime: Sendable {
    let ns: Int64

    /// The years for which rules store the offsets of their time zones.
    private static let range: Range<Int64> = TimeText.parse("2026-01-01")!..<TimeText.parse("2100-01-01")!

    init(_ text: String) throws(ValidationError) {
        guard let time = TimeText.parse(text) else { throw ValidationError("use \(TimeText.shape)") }
        guard PretendedTime.range.contains(time) else { throw ValidationError("use a year from 2026 to 2099") }
        ns = time
    }
}
