package import MillraceLimiterCore

/// The terms of single keys as people write them, in requests, files and arguments.
package enum TermsText {
    /// What is wrong with a text, and what to write.
    package struct Fault: Error, Equatable {
        package var message: String
    }

    /// `50000/month`, or several with commas or semicolons between them.
    package static func quotas(_ text: String) throws(Fault) -> [Quota] {
        let parts: [Substring] = text.split(maxSplits: Quota.maximumPeriods) { $0 == "," || $0 == ";" }
        let quotas: [Quota] = parts.compactMap { part in
            guard let (tokens, per) = RateText.split(String(part)), let period = QuotaText.parse(period: per) else {
                return nil
            }
            return try? Quota(tokens: tokens, per: period)
        }
        guard !quotas.isEmpty, quotas.count == parts.count else {
            throw fault(text, "whole tokens and a period, such as 50000/month")
        }
        guard Set(quotas.map(\.period)).count == quotas.count else { throw fault(text, "each period once") }
        return quotas
    }

    /// A key's own quota, which has no calendar of its own.
    package static func render(_ quota: Quota) -> String { "\(quota.tokens)/\(QuotaText.render(quota.period))" }

    package static func period(_ text: String) throws(Fault) -> Period {
        guard let period = QuotaText.parse(period: text[...]) else {
            throw fault(text, "a period, such as month or 15m")
        }
        return period
    }

    package static func timeZone(_ text: String) throws(Fault) -> TimeZoneRules {
        if let zone = TimeZoneRules.named(text) { return zone }
        let near: String? = TimeZoneRules.name(near: String(text.prefix(80)))
        throw fault(
            text, "a time zone such as Asia/Tokyo, UTC or UTC+05:30" + (near.map { ": did you mean '\($0)'?" } ?? ""))
    }

    package static func startMonth(_ text: String) throws(Fault) -> Int {
        guard let month = QuotaText.month(number(text)?.description ?? text) else {
            throw fault(text, "a month, from 1 to 12")
        }
        return month
    }

    package static func startDay(_ text: String) throws(Fault) -> Int {
        guard let day = text.lowercased() == "last" ? 31 : number(text), (1...31).contains(day) else {
            throw fault(text, "a day of the month, from 1 to 31")
        }
        return Int(day)
    }

    /// `1234`, or with periods as in ``quotas(_:)``.
    package static func usage(_ text: String) throws(Fault) -> [KeyRequest.Action] {
        if let tokens = number(text), tokens <= Quota.maximumTokens { return [.used(tokens, per: nil)] }
        guard let parts = try? quotas(text) else {
            throw fault(text, "0 or more tokens without separators, such as 1234 or 1234/month")
        }
        return parts.map { .used($0.tokens, per: $0.period) }
    }

    /// A part of a usage.
    package static func tokens(_ text: String) throws(Fault) -> Int64 {
        guard let tokens = number(text), tokens <= Quota.maximumTokens else {
            throw fault(text, "0 or more tokens without separators, such as 1234")
        }
        return tokens
    }

    package static func credits(_ text: String) throws(Fault) -> Int64 {
        guard let tokens = number(text), tokens <= Quota.maximumTokens else {
            throw fault(text, "0 or more credits without separators, such as 1234")
        }
        return tokens
    }

    /// The most overage that a key wants; nil for `none`.
    package static func cap(_ text: String) throws(Fault) -> Int64? {
        if text.lowercased() == "none" { return nil }
        guard let tokens = number(text), tokens <= Quota.maximumTokens else {
            throw fault(text, "0 or more tokens without separators, such as 1234, or none")
        }
        return tokens
    }

    /// When a plan ends: `14d`, a date or a time, or `windowEnd`.
    package static func planEnd(_ text: String) throws(Fault) -> PlanEnd.Time {
        if text.lowercased() == "windowend" { return .windowEnd }
        if let time = TimeText.parse(text) { return text.contains(":") ? .at(time) : .date(time) }
        if let length = DurationText.parse(clamping: text) { return .after(length) }
        throw fault(text, "a duration such as 14d, windowEnd, \(TimeText.shape)")
    }

    package static func render(_ end: PlanEnd.Time) -> String {
        switch end {
        case .after(let length): DurationText.render(length)
        case .at(let time): TimeText.render(time)
        case .date(let date): String(TimeText.render(date).prefix { $0 != "T" })
        case .windowEnd: "windowEnd"
        }
    }

    package static let shapeOfPercent: String =
        "a whole percentage from 0% to \(Bookkeeping.percentages.upperBound)%, such as 80%"

    /// A share of a quota: `80%`, or `80`.
    package static func percent(_ text: String) throws(Fault) -> Int64 {
        let digits: Substring = text.dropLast(text.hasSuffix("%") ? 1 : 0)
        guard let percent = number(String(digits)), percent <= Bookkeeping.percentages.upperBound else {
            throw fault(text, shapeOfPercent)
        }
        return percent
    }

    /// Nanoseconds since 1970.
    package static func time(_ text: String) throws(Fault) -> Int64 {
        guard let time = TimeText.parse(text) else { throw fault(text, TimeText.shape) }
        return time
    }

    /// Spreadsheets write `17.0` and `17,00`. But `17.000` may be thousands, and `1.2E+11` has lost digits.
    private static func number(_ text: String) -> Int64? {
        let digits: Substring = text.prefix { $0.isASCII && $0.isNumber }
        return ["", ".0", ".00", ",0", ",00"].contains(text[digits.endIndex...]) ? Int64(digits) : nil
    }

    private static func fault(_ text: String, _ expected: String) -> Fault {
        Fault(message: "found '\(text.prefix(80))'; expected \(expected)")
    }
}
