/// The setting `key-memory`: how much memory a node may use for live keys.
package enum KeyMemory {
    /// The smallest setting, in bytes. With less, a key range has too few places to keep some for each limit.
    static let minimum: Int = 2 << 20

    /// The default for each of `nodes` nodes in this process, in bytes. Together they take half of what is available.
    package static func standard(nodes: Int = 1) -> Int { max(minimum, AvailableMemory.bytes / 2 / nodes) }

    /// The units, each 1,024 times the one before.
    private static let units: [[String]] =
        [["", "b"]] + ["k", "m", "g", "t"].map { [$0, $0 + "b", $0 + "i", $0 + "ib"] }

    /// Reads a size such as `512MiB`, `1.5g` or `50%`. `source` says where the text comes from.
    static func bytes(_ text: String, available: Int, source: String) throws(StartFailure) -> Int {
        func failure(_ reason: String) -> StartFailure {
            StartFailure(.configuration, "\(source): '\(text)' \(reason)")
        }
        let trimmed: Substring = text.drop { $0 == " " }
        let digits: Substring = trimmed.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let unit: String = trimmed.dropFirst(digits.count).filter { $0 != " " }.lowercased()
        let power: Int? = units.firstIndex { $0.contains(unit) }
        guard let number = Double(digits), power != nil || unit == "%" else {
            throw failure("is not a size: write one such as 512MiB or 4GiB, or a part of the memory such as 50%")
        }
        guard power != nil || number <= 100 else { throw failure("is more than all memory: write at most 100%") }
        let bytes: Double = power.map { number * Double(1 << (10 * $0)) } ?? number * Double(available) / 100
        guard let whole = Int(exactly: bytes.rounded(.down)) else {
            throw failure("is more than any machine has: write a size such as 4GiB")
        }
        guard whole >= minimum else {
            throw failure(
                "is only \(description(of: whole)), and keys need at least \(description(of: minimum)): "
                    + (unit.isEmpty ? "add a unit, such as MiB or GiB" : "raise it"))
        }
        return whole
    }

    /// A size as text for people, rounded down.
    static func description(of bytes: Int) -> String {
        bytes >= 1 << 20 ? "\(bytes >> 20) MiB" : bytes >= 1 << 10 ? "\(bytes >> 10) KiB" : "\(bytes) bytes"
    }
}
