package import MillraceBasics

/// The tokens that were really used of a reservation.
public enum ActualCosts: Hashable, Sendable {
    /// Each permit has used so many.
    case all(Int64)
    /// One number for each permit, in their order.
    case each([Int64])

    /// The tokens that a permit has used. A list must be long enough.
    package subscript(permit: Int) -> Int64 {
        switch self {
        case .all(let tokens): tokens
        case .each(let list): list[permit]
        }
    }

    /// The numbers, if there is one for each permit.
    package var list: [Int64]? { if case .each(let list) = self { list } else { nil } }

    /// Whether it can end a reservation with so many permits.
    package func fits(permits: Int) -> Bool { list.map { $0.count == permits } ?? true }

    /// The same, with 0 for each negative number.
    var clamped: ActualCosts {
        switch self {
        case .all(let tokens): .all(max(0, tokens))
        case .each(let list): .each(list.map { max(0, $0) })
        }
    }
}

extension ActualCosts {
    /// Writes the numbers. The message around them must say whether they are a list.
    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .all(let tokens): writer.write(varying: tokens)
        case .each(let list): writer.write(each: list) { $0.write(varying: $1) }
        }
    }

    package init(from reader: inout ByteReader, isList: Bool) throws(DecodingFailure) {
        guard isList else {
            self = .all(try reader.readVarying())
            return
        }
        self = .each(
            try reader.readEach(limit: JointCall.maximumPermits, bytesEach: 1) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Int64 in try reader.readVarying()
            })
    }
}
