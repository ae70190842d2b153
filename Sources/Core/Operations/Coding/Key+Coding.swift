package import MillraceBasics
package import MillraceLimiterCore

extension ByteWriter {
    package mutating func write(_ key: KeyBytes) {
        key.withBytes { bytes in
            write(varying: Int64(bytes.count))
            write(raw: bytes)
        }
    }

    /// Its time zone keeps only its name.
    package mutating func write(_ terms: KeyTerms) {
        write(varying: Int64((terms.startDay ?? 0) + 32 * (terms.startMonth ?? 0)))
        write(terms.timeZone != nil)
        if let zone = terms.timeZone { write(zone.withoutOffsets) }
        write(plain: terms.quotas)
        write(varying: terms.credits)
    }
}

extension ByteReader {
    package mutating func readKey() throws(DecodingFailure) -> KeyBytes {
        try read(rawCount: Int(try readVarying())) { KeyBytes(copying: $0) }
    }

    package mutating func readKeyTerms() throws(DecodingFailure) -> KeyTerms {
        var terms = KeyTerms()
        let (month, day) = Int(try readVarying(upTo: 13 * 32 - 1)).quotientAndRemainder(dividingBy: 32)
        (terms.startDay, terms.startMonth) = (day > 0 ? day : nil, month > 0 ? month : nil)
        if try readBool() { terms.timeZone = try readZone() }
        (terms.quotas, terms.credits) = (try readPlainQuotas(), try readVarying(upTo: Quota.maximumTokens))
        return terms
    }
}
