/// A whole number in any of YAML's spellings: `1000`, `+1_000`, `0x3E8`, `0o1750`, `1000.0`, or Helm's `1e+06`.
package struct WholeNumber {
    /// The nearest `Int64`.
    var value: Int64
    /// Whether it begins with 0. Then YAML 1.1 reads it as octal, like ``value``, and YAML 1.2 does not.
    var hasLeadingZero: Bool = false
    /// Whether it is written like `10.000`, which means ten thousand in many countries.
    var looksGrouped: Bool = false

    /// Nil if the word is not a number, or has a fraction.
    package init?(_ word: String) {
        guard !word.hasPrefix("_"), !word.hasSuffix("_") else { return nil }
        let text: String = word.filter { $0 != "_" }.lowercased()
        let digits: Substring = text.dropFirst(text.hasPrefix("-") || text.hasPrefix("+") ? 1 : 0)
        guard let first = digits.first, first.isASCII, first.isNumber else { return nil }
        if let radix = ["0x": 16, "0o": 8, "0b": 2][digits.prefix(2)] {
            guard digits.dropFirst(2).allSatisfy(\.isHexDigit), let value = Int64(digits.dropFirst(2), radix: radix)
            else { return nil }
            self.value = value
        } else if digits.allSatisfy({ $0.isASCII && $0.isNumber }) {
            hasLeadingZero = first == "0" && digits.count > 1
            value = (hasLeadingZero ? Int64(digits, radix: 8) : nil) ?? Int64(digits) ?? .max
        } else {
            guard let number = Double(digits), number == number.rounded() else { return nil }
            value = Int64(exactly: number) ?? .max
            looksGrouped = digits.hasSuffix(".000")
        }
        if text.hasPrefix("-") { value = -value }
    }
}
