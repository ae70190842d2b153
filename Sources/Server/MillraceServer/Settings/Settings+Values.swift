import Foundation
import MillraceBasics
import MillraceRuleFiles

/// Reads single values. Each error begins with the place where the operator wrote the value.
extension Settings {
    /// The longest time that a setting may name, in nanoseconds.
    private static let maximumDuration: Int64 = 3_600_000_000_000

    /// A setting as `parse` reads it, without the white space around it; nil if it is not given.
    func value<Value>(_ name: String, _ parse: (String) throws -> Value) throws(StartFailure) -> Value? {
        guard let (text, source) = values[name] else { return nil }
        do { return try parse(text.trimmed) } catch { throw StartFailure(.configuration, "\(source): \(error)") }
    }

    /// A setting that `parse` may not understand. `shape` says what to write then.
    func value<Value>(_ name: String, shape: String, _ parse: (String) -> Value?) throws(StartFailure) -> Value? {
        try value(name) { text in
            guard let value: Value = parse(text) else {
                throw StartFailure(.configuration, "'\(text)' is not valid for \(name): write \(shape)")
            }
            return value
        }
    }

    func required(_ name: String, _ remedy: String) throws(StartFailure) -> String {
        guard let value: String = values[name]?.value, !value.isEmpty else {
            throw StartFailure(.configuration, "--\(name) is missing: \(remedy)")
        }
        return value
    }

    func flag(_ name: String) throws(StartFailure) -> Bool {
        try value(name, shape: "true or false", Document.flag) ?? false
    }

    func number<Number: FixedWidthInteger>(_ name: String) throws(StartFailure) -> Number? {
        try value(name, shape: "a whole number") { Number($0) }
    }

    func address(_ name: String) throws(StartFailure) -> Address? { try value(name) { try Address($0) } }

    func duration(_ name: String) throws(StartFailure) -> Duration? {
        try value(name, shape: "a time from 0s to 1h, such as 500ms or 5s") { text in
            let nanoseconds: Int64? = text == "0" ? 0 : DurationText.parse(text)
            return nanoseconds.flatMap { $0 <= Settings.maximumDuration ? .nanoseconds($0) : nil }
        }
    }

    /// A list of paths. A comma separates them, unless it belongs to the name of a file.
    func paths(_ name: String) -> [String] {
        (values[name]?.value ?? "").split(separator: Settings.pathSeparator).map(String.init).flatMap { text in
            FileManager.default.fileExists(atPath: text) ? [text] : text.split(separator: ",").map(\.trimmed)
        }
    }
}
