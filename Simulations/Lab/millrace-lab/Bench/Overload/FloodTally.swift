/// What callers have learnt of their calls.
struct FloodTally: Sendable {
    var admitted: Int = 0
    /// The calls whose answer says that they have not counted.
    var refused: Int = 0
    /// The calls that may have counted: they got another error, or no answer.
    var unknown: Int = 0

    var calls: Int { admitted + refused + unknown }

    static func += (sum: inout FloodTally, part: FloodTally) {
        sum.admitted += part.admitted
        sum.refused += part.refused
        sum.unknown += part.unknown
    }
}
