package import MillraceBasics
package import MillraceLimiterCore

/// What a request says when the log decides it whole, with its rate. A request without terms leaves the rate alone:
/// that of an earlier release, or one about a key whose rate is at an owner.
package struct CallTerms: Hashable, Sendable, BitwiseCopyable {
    /// The range of its key.
    package var range: RangeID
    package var priority: Priority = .normal
    /// What its refusal means for its call. A shadow rule's is optional.
    package var need: JointCall.Need = .required
    /// The weight of its ``borrower``, from 1 up.
    package var weight: UInt8 = 1
    /// How long it may wait for its turn, in nanoseconds.
    package var maximumWait: Int64 = 0
    /// Names its holder if the key is busy there; else it is 0.
    package var borrower: UInt64 = 0
    /// The virtual time that its key may have used at an owner, beside what a bound of its rule says. The proposing
    /// node fills it in shortly after a move. It is nil if that node has not seen the end of the move.
    package var inherited: Int64? = 0

    package init(range: RangeID) { self.range = range }

    package func encode(into writer: inout ByteWriter) {
        writer.write(range.rawValue)
        writer.write(need.rawValue << 2 | (priority == .critical ? 2 : 0) | (borrower == 0 ? 0 : 1))
        writer.write(varying: maximumWait)
        writer.write(varying: inherited.map { min($0, .max - 1) + 1 } ?? 0)
        guard borrower != 0 else { return }
        writer.write(borrower)
        writer.write(weight)
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        range = try reader.readRange()
        let bits: UInt8 = try reader.read()
        guard let asked = JointCall.Need(rawValue: bits >> 2) else { throw DecodingFailure("an unknown need") }
        (need, priority) = (asked, bits & 2 == 0 ? .normal : .critical)
        maximumWait = try reader.readVarying(upTo: Rule.maximumDelay)
        let known: Int64 = try reader.readVarying()
        inherited = known == 0 ? nil : known - 1
        guard bits & 1 == 1 else { return }
        (borrower, weight) = (try reader.read(UInt64.self, otherThan: 0), try reader.read(UInt8.self, otherThan: 0))
    }
}
