/// A decimal number and its unit, such as `-1.5s` or `20 %`.
package struct DecimalText {
    /// All digits as one number, with the sign.
    private let digits: Int128
    /// The power of ten by which `digits` is too large.
    private let scale: Int128
    package let unit: String

    /// Nil if the text does not begin with a number of at most 19 digits.
    package init?(_ text: String) {
        func isDigit(_ character: Character) -> Bool { character.isASCII && character.isNumber }
        let sign: Substring = text.prefix(text.first == "-" || text.first == "+" ? 1 : 0)
        let whole: Substring = text[sign.endIndex...].prefix(while: isDigit)
        var rest: Substring = text[whole.endIndex...]
        let fraction: Substring = rest.first == "." ? rest.dropFirst().prefix(while: isDigit) : ""
        if !fraction.isEmpty { rest = text[fraction.endIndex...] }
        guard whole.count + fraction.count <= 19, let digits = Int128(sign + whole + fraction),
            rest.first != ".", !rest.contains(where: \.isNumber)
        else { return nil }
        self.digits = digits
        scale = fraction.reduce(1) { power, _ in power * 10 }
        unit = String(rest.drop { $0 == " " })
    }

    /// The product; nil if it has a fraction, or is too large.
    package func times(_ factor: Int64) -> Int64? {
        let product: Int128 = digits * Int128(factor)
        return product.isMultiple(of: scale) ? Int64(exactly: product / scale) : nil
    }

    /// `value` divided by 10 to the power of `places`, without zeros at the end.
    package static func text(_ value: Int64, places: Int) -> String {
        let digits = String(value.magnitude)
        let padded: String = String(repeating: "0", count: max(0, places + 1 - digits.count)) + digits
        var fraction: Substring = padded.suffix(places)
        while fraction.last == "0" { fraction.removeLast() }
        return (value < 0 ? "-" : "") + padded.dropLast(places) + (fraction.isEmpty ? "" : ".\(fraction)")
    }
}
