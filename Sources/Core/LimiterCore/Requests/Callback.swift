import Synchronization

/// A function that any thread can call or replace.
///
/// Do not put a bare function into a `Mutex` instead. Swift wraps it again at each access, so calls get slower and
/// slower until the stack overflows.
package final class Callback<Input>: Sendable {
    private struct Box {
        let body: @Sendable (Input) -> Void
    }

    private let box = Mutex<Box?>(nil)

    package init() {}

    package var isSet: Bool { box.withLock { $0 != nil } }

    package func set(_ body: (@Sendable (Input) -> Void)?) {
        let new = body.map { Box(body: $0) }
        box.withLock { $0 = new }
    }

    /// Calls the function, if there is one, outside the lock.
    package func call(_ input: Input) { box.withLock { $0 }?.body(input) }
}
