/// Values that get consecutive numbers, and are taken out in about that order. A number gives its value's position, so
/// nothing is hashed or searched.
struct NumberedList<Value> {
    private var values: [Value?] = []
    /// The number of `values[0]`.
    private var first: UInt64
    /// All values before this position were taken out.
    private var oldest: Int = 0

    init(firstNumber: UInt64) { first = firstNumber }

    /// The number of the next value.
    var next: UInt64 { first + UInt64(values.count) }

    /// The numbers from the oldest value on. Some of the later values may have been taken out.
    var numbers: Range<UInt64> { first + UInt64(oldest)..<next }

    subscript(number: UInt64) -> Value? {
        get { values[Int(number - first)] }
        _modify { yield &values[Int(number - first)] }
    }

    mutating func append(_ value: consuming Value) { values.append(value) }

    /// Nil if the value was taken before.
    mutating func take(_ number: UInt64) -> Value? {
        guard numbers.contains(number) else { return nil }
        let value: Value? = values[Int(number - first)].take()
        while oldest < values.count, values[oldest] == nil { oldest += 1 }
        if oldest > values.count / 2, oldest >= 64 {
            values.removeFirst(oldest)
            (first, oldest) = (first + UInt64(oldest), 0)
        }
        return value
    }
}
