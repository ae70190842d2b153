import MillraceAccounts
import MillraceSystemCalls

/// Values as Redis passes them on from Lua.
extension ReplyBuffer {
    mutating func flag(_ isTrue: Bool) { if isTrue { integer(1) } else { null() } }

    /// A number loses its fraction.
    mutating func whole(_ number: Double) { integer(Int64(saturating: number)) }

    /// A number that Lua has made a string.
    mutating func text(_ number: Double) {
        if abs(number) < 1e14, let whole = Int64(exactly: number) { return bulk(String(whole)) }
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 32) { digits in
            let count: Int32 = withVaList([number]) { vsnprintf(digits.baseAddress!, 32, "%.14g", $0) }
            bulk(UnsafeRawBufferPointer(start: digits.baseAddress, count: Int(count)))
        }
    }

    mutating func pair(_ first: Int64, _ second: Int64) { increment(value: first, added: second) }
}
