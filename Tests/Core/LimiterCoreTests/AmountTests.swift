import MillraceLimiterCore
import Testing

/// Sums and products that stop at the edge of `Int64`.
struct AmountTests {
    @Test("A result that fits is exact; one that does not stays at the nearer edge")
    func edges() {
        #expect((Amount(3) + 4 - 2) * 5 == Amount(25))
        #expect(Amount(.max) + 1 == Amount(.max))
        #expect(Amount(.min) + -1 == Amount(.min))
        #expect(Amount(.min) - 1 == Amount(.min))
        #expect(Amount(0) - .min == Amount(.max))
        #expect(Amount(1 << 60) * 8 == Amount(.max))
        #expect(Amount(1 << 60) * -8 == Amount(.min))
        #expect(Amount(-1) * .min == Amount(.max))
        #expect(Amount(-3) * -(1 << 62) == Amount(.max))
    }

    @Test("A share is exact even where the product in between does not fit")
    func shares() {
        #expect(Amount(.max).share(63, of: 64) == .max / 64 * 63 + 62)
        #expect(Amount(-7).share(1, of: 2) == -3)
        #expect(Amount(.max).share(1, of: 1) == .max)
    }

    @Test("Points on an axis are added and compared without a trap")
    func axis() {
        #expect(AxisTime(ns: .max) + 1 == AxisTime(ns: .max))
        #expect(AxisTime(ns: .min) - 1 == AxisTime(ns: .min))
        #expect(AxisTime(ns: .max) - AxisTime.never == .max)
        #expect(AxisTime(ns: .min) - AxisTime(ns: .max) == .min)
    }
}
