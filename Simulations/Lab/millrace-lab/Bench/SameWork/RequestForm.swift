import MillraceBasics

/// A request whose customers and ids are drawn in place, so that the load takes little from the servers' cores.
struct RequestForm: Sendable {
    /// The end of a customer's name, which makes ``CallerLoad/customers`` of them.
    static let customer: String = "~~~~~"
    /// An idempotency key in the form of a UUID.
    static let id: String = "~~~~~~~~-~~~~-~~~~-~~~~-~~~~~~~~~~~~"

    private(set) var bytes: [UInt8]
    private let blanks: [Int]
    private var draws: UInt64 = .random(in: 0...UInt64.max)

    /// Each `~` stands for a random digit.
    init(_ text: [UInt8]) {
        bytes = text
        blanks = text.indices.filter { text[$0] == UInt8(ascii: "~") }
        draw()
    }

    mutating func draw() {
        var digits: UInt64 = 0
        for (i, place) in blanks.enumerated() {
            if i % 16 == 0 {
                draws &+= 1
                digits = SplitMix64.mix(draws)
            }
            bytes[place] = UInt8(ascii: "0") + UInt8(digits % 10)
            digits /= 10
        }
    }
}
