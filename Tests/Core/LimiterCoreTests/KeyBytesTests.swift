import Testing

@testable import MillraceLimiterCore

struct KeyBytesTests {
    @Test func aKeyOfAnyLengthKeepsItsBytes() {
        for length in 0...300 {
            let key = (0..<length).map { UInt8(truncatingIfNeeded: 255 - 51 * $0) }
            for bytes in [KeyBytes(key), key.withUnsafeBytes(KeyBytes.init(copying:))] {
                #expect(bytes.array == key)
                #expect(bytes.withBytes { Array($0) } == key)
            }
        }
    }
}
