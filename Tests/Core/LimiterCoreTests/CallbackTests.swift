import MillraceLimiterCore
import Synchronization
import Testing

@Suite struct CallbackTests {
    /// A bare function in a `Mutex` overflowed the stack after some 16,000 calls.
    @Test func callsDoNotDeepenTheStack() {
        let depths = Mutex<Set<Int>>([])
        let callback = Callback<Int>()
        callback.set { number in
            var local = number
            let address = withUnsafeMutablePointer(to: &local) { Int(bitPattern: $0) }
            depths.withLock { _ = $0.insert(address) }
        }
        for number in 0..<100 { callback.call(number) }
        #expect(depths.withLock { $0.count } == 1)
    }
}
