import MillraceBasics

extension JournalLine {
    /// The plan and the terms that a request has named, as the key has them afterwards.
    public struct Terms: Hashable, Sendable {
        /// One of them. Nil, or no quota, means that the key has none.
        public enum Term: Hashable, Sendable {
            case plan(String?)
            case end(PlanEnd?)
            case quotas([Quota])
            case cap(Int64?)
            case startDay(Int64?)
            case startMonth(Int64?)
            case timeZone(String?)
            case blockedUntil(Int64?)
        }

        /// Each kind comes at most once.
        public var all: [Term]

        public init(_ all: [Term]) { self.all = all }

        func encode(into writer: inout ByteWriter) { for term in all { writer.write(term) } }

        /// Reads to the end of `reader`.
        init(from reader: inout ByteReader) throws(DecodingFailure) {
            all = []
            while reader.remaining > 0 { all.append(try reader.readTerm()) }
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ term: JournalLine.Terms.Term) {
        switch term {
        case .plan(let name): write(kind: 0, text: name)
        case .end(let end):
            write(kind: 1, number: end?.until)
            guard let end else { return }
            write(short: (end.then ?? "").utf8)
            write(end.beginsWindow)
        case .quotas(let quotas):
            write(UInt8(2))
            write(plain: quotas)
        case .cap(let tokens): write(kind: 3, number: tokens)
        case .startDay(let day): write(kind: 4, number: day)
        case .timeZone(let name): write(kind: 5, text: name)
        case .blockedUntil(let time): write(kind: 6, number: time)
        case .startMonth(let month): write(kind: 7, number: month)
        }
    }

    private mutating func write(kind: UInt8, text: String?) {
        write(kind)
        write(short: (text ?? "").utf8)
    }

    private mutating func write(kind: UInt8, number: Int64?) {
        write(kind)
        write(number != nil)
        if let number { write(varying: number) }
    }
}

extension ByteReader {
    fileprivate mutating func readTerm() throws(DecodingFailure) -> JournalLine.Terms.Term {
        switch try read(UInt8.self) {
        case 0: return .plan(try readText())
        case 1:
            guard let until = try readNumber() else { return .end(nil) }
            var end = PlanEnd(until: until, then: try readText())
            end.beginsWindow = try readBool()
            return .end(end)
        case 2: return .quotas(try readPlainQuotas())
        case 3: return .cap(try readNumber())
        case 4: return .startDay(try readNumber())
        case 5: return .timeZone(try readText())
        case 6: return .blockedUntil(try readNumber())
        case 7: return .startMonth(try readNumber())
        case let kind: throw DecodingFailure("an unknown term \(kind) in a line")
        }
    }

    private mutating func readText() throws(DecodingFailure) -> String? {
        let bytes: ArraySlice<UInt8> = try readShort()
        return bytes.isEmpty ? nil : String(decoding: bytes, as: UTF8.self)
    }

    private mutating func readNumber() throws(DecodingFailure) -> Int64? { try readBool() ? try readVarying() : nil }
}
