package import MillraceBasics

/// What tests draw. A seed gives the same test with every version of Swift.
extension SplitMix64 {
    /// A number from 0 to `bound - 1`.
    package mutating func below(_ bound: Int) -> Int { Int(next(below: UInt64(bound))) }

    /// A number in `range`.
    package mutating func within(_ range: ClosedRange<Int64>) -> Int64 {
        range.lowerBound + Int64(below(Int(range.upperBound - range.lowerBound) + 1))
    }

    /// Any number. Small ones and those at the edges are more frequent than others.
    package mutating func number<T: FixedWidthInteger>(_: T.Type = T.self) -> T {
        switch below(6) {
        case 0: 0
        case 1: 1
        case 2: .max
        case 3: .min
        case 4: T(truncatingIfNeeded: below(100))
        default: T(truncatingIfNeeded: next())
        }
    }

    /// True once in `oneIn` draws on average.
    package mutating func chance(oneIn: Int) -> Bool { below(oneIn) == 0 }

    /// True in `percent` of 100 draws on average.
    package mutating func chance(percent: Int) -> Bool { below(100) < percent }

    /// One of `values`, which must not be empty.
    package mutating func pick<Element>(_ values: [Element]) -> Element { values[below(values.count)] }

    /// Up to `count` bytes.
    package mutating func bytes(upTo count: Int) -> [UInt8] {
        (0..<below(count + 1)).map { _ in UInt8(truncatingIfNeeded: next()) }
    }

    /// Up to `count` elements.
    package mutating func list<Element>(upTo count: Int, _ make: (inout SplitMix64) -> Element) -> [Element] {
        (0..<below(count + 1)).map { _ in make(&self) }
    }
}
