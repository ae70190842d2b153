import NIOCore
import Synchronization

/// Lets only a few requests at a time make a large page. The others wait in the order of their arrival.
///
/// The node's budget counts an answer only once it is made. Before that, hundreds of readers could each hold a page.
final class PageQueue: Sendable {
    private struct State {
        var making: Int = 0
        var waiting: CircularBuffer<CheckedContinuation<Void, Never>> = CircularBuffer()
    }

    /// The maximum number of pages that are being made.
    static let places: Int = 4

    private let state: Mutex<State> = Mutex(State())

    /// Waits for a place, which ``leave()`` gives back. It ignores cancellation, since no place is held for long.
    func enter() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            let hasPlace: Bool = state.withLock { state in
                guard state.making < Self.places else {
                    state.waiting.append(continuation)
                    return false
                }
                state.making += 1
                return true
            }
            if hasPlace { continuation.resume() }
        }
    }

    func leave() {
        let next: CheckedContinuation<Void, Never>? = state.withLock { state in
            if state.waiting.isEmpty { state.making -= 1 }
            return state.waiting.popFirst()
        }
        next?.resume()
    }
}
