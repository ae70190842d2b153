/// The options of `INCREX`, checked in Redis's order and with its errors. Reading them allocates nothing.
///
///     INCREX key [BYINT n | BYFLOAT f] [LBOUND l] [UBOUND u] [SATURATE]
///         [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX]
struct IncrementOptions {
    /// When the key expires.
    struct Expiry {
        let milliseconds: Int64
        /// Whether the milliseconds count from 1970, and not from now.
        let isAbsolute: Bool
    }

    private(set) var amount: Int64 = 1
    private(set) var lowerBound: Int64?
    private(set) var upperBound: Int64?
    private(set) var expiry: Expiry?
    private(set) var saturates: Bool = false
    /// Whether a key that has an expiry keeps it: `ENX`.
    private(set) var keepsExpiry: Bool = false
    private(set) var persists: Bool = false

    /// The arguments that Redis reads only after it has seen all options. 0 stands for an option that is not given.
    private struct Places {
        var amount: Int = 0
        var lowerBound: Int = 0
        var upperBound: Int = 0
        var expiry: Int = 0
        var isInSeconds: Bool = false
        var isAbsolute: Bool = false
        var isFloat: Bool = false
    }

    /// Redis adds the time to a relative expiry, and refuses a sum that does not fit. This is about that bound.
    static let longestExpiry: Int64 = .max - 1 << 42

    /// Reads the command that `parser` has just found in `bytes`.
    @inline(__always)
    init(_ parser: borrowing CommandParser, _ bytes: UnsafeRawBufferPointer) throws(CommandFault) {
        let places: Places = try scan(parser, bytes)
        guard !places.isFloat else {
            throw CommandFault("Millrace counts whole tokens: write BYINT in place of BYFLOAT")
        }
        if places.lowerBound > 0 {
            lowerBound = try IncrementOptions.integer(parser.argument(places.lowerBound, in: bytes), "LBOUND")
        }
        if places.upperBound > 0 {
            upperBound = try IncrementOptions.integer(parser.argument(places.upperBound, in: bytes), "UBOUND")
        }
        guard lowerBound ?? .min <= upperBound ?? .max else {
            throw CommandFault("LBOUND can't be greater than UBOUND")
        }
        guard places.expiry > 0 else {
            if keepsExpiry { throw CommandFault("ENX flag requires an expiration") }
            return
        }
        let given: Int64 = try IncrementOptions.integer(parser.argument(places.expiry, in: bytes), "value")
        let (milliseconds, overflow) = given.multipliedReportingOverflow(by: places.isInSeconds ? 1_000 : 1)
        guard given > 0, !overflow, places.isAbsolute || milliseconds <= IncrementOptions.longestExpiry else {
            throw CommandFault("invalid expire time in 'increx' command")
        }
        expiry = Expiry(milliseconds: milliseconds, isAbsolute: places.isAbsolute)
    }

    @inline(__always)
    private mutating func scan(_ parser: borrowing CommandParser, _ bytes: UnsafeRawBufferPointer) throws(CommandFault)
        -> Places
    {
        var places = Places()
        var at: Int = 2
        while at < parser.argumentCount {
            let word: UnsafeRawBufferPointer = parser.argument(at, in: bytes)
            let hasValue: Bool = at + 1 < parser.argumentCount
            at += 1
            if word.spells("enx"), !keepsExpiry, !persists {
                keepsExpiry = true
            } else if word.spells("saturate"), !saturates {
                saturates = true
            } else if word.spells("persist"), !persists, !keepsExpiry, places.expiry == 0 {
                persists = true
            } else {
                guard hasValue else { throw CommandFault("syntax error") }
                try note(word, value: parser.argument(at, in: bytes), at: at, in: &places)
                at += 1
            }
        }
        return places
    }

    /// Handles an option that has a value.
    @inline(__always)
    private mutating func note(
        _ word: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, at: Int, in places: inout Places
    ) throws(CommandFault) {
        if word.spells("ubound"), places.upperBound == 0 {
            places.upperBound = at
        } else if word.spells("byint"), places.amount == 0 {
            (places.amount, amount) = (at, try IncrementOptions.integer(value, "Increment"))
        } else if word.spells("ex") || word.spells("px") || word.spells("exat") || word.spells("pxat"),
            places.expiry == 0, !persists
        {
            places.expiry = at
            (places.isInSeconds, places.isAbsolute) = (word[0] | 0x20 == UInt8(ascii: "e"), word.count == 4)
        } else if word.spells("lbound"), places.lowerBound == 0 {
            places.lowerBound = at
        } else if word.spells("byfloat"), places.amount == 0 {
            (places.amount, places.isFloat) = (at, true)
        } else {
            throw CommandFault("syntax error")
        }
    }

    @inline(__always)
    private static func integer(_ text: UnsafeRawBufferPointer, _ name: StaticString) throws(CommandFault) -> Int64 {
        guard let value = Decimal.parseStrictly(text) else {
            throw CommandFault("\(name) is not an integer or out of range")
        }
        return value
    }
}
