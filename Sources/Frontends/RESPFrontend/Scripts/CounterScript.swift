import MillraceAccounts

/// The script that applications write themselves: it adds to a counter, gives a new one its expiry, and returns the
/// count.
struct CounterScript: Sendable {
    /// The key is this element of `KEYS` or `ARGV`.
    var key: (table: Script.Table, number: Int)
    var amount: Script.Argument
    var window: Script.Argument
    /// The unit of the window, in milliseconds.
    var unit: Int64

    /// What it does for this input.
    func addition(keys: [[UInt8]], others: [[UInt8]]) throws(CommandFault) -> Addition {
        let arguments: [Script.Argument] = [.element(key.table, key.number), amount, window]
        let values: [[UInt8]] = try Script.values(of: arguments, keys: keys, others: others)
        guard let amount = Self.integer(values[1]) else {
            throw CommandFault("the script needs a whole number as its amount")
        }
        // Redis would delete the counter at once, and so admit everybody.
        guard let window = Self.integer(values[2]), window > 0 else {
            throw CommandFault("the script needs a whole number above 0 as its window")
        }
        return Addition(amount, .after(window * unit), .fromZero)
    }

    private static func integer(_ text: [UInt8]) -> Int64? {
        guard let number = Double(String(decoding: text, as: UTF8.self)), abs(number) <= 0x1p53 else { return nil }
        return Int64(exactly: number)
    }
}
