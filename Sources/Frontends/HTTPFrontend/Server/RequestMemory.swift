import MillraceConnections
import MillraceLimiterCore
import NIOCore
import Synchronization

/// The memory that a large request or its response uses, as an allotment of the node's budget.
final class RequestMemory: Sendable {
    /// That of the request which the current task answers.
    @TaskLocal static var current: RequestMemory?

    /// The queue in which the request has a place.
    private let place: Mutex<PageQueue?> = Mutex(nil)
    private let allotment: Mutex<BufferBudget.Allotment>
    private let channel: any Channel
    private let isAnswering = Atomic(false)
    private let isEvicted = Atomic(false)

    init(budget: BufferBudget, channel: any Channel) {
        allotment = Mutex(BufferBudget.Allotment(of: budget))
        self.channel = channel
    }

    /// Reports the current size of the request's body. Throws if the node needs the memory for other requests.
    func holdRequest(_ bytes: Int) throws(Problem) { if !hold(bytes) { throw .overloaded(.buffers) } }

    /// Reports the size of the response, which replaces the request's body. Returns the problem to answer with instead
    /// if the node needs the memory for others.
    func holdResponse(_ bytes: Int) -> Problem? {
        isAnswering.store(true, ordering: .sequentiallyConsistent)
        return hold(bytes) ? nil : .dismissed(.memory)
    }

    /// Ends the request's allotment, since its body is whole and the ``BatchDoor`` limits it from now on.
    func handOverToDoor() { _ = hold(0) }

    /// Waits until the request may make a large page. It keeps that place until ``endPage()`` or ``end()``.
    func beginPage(in queue: PageQueue) async {
        endPage()
        await queue.enter()
        place.withLock { $0 = queue }
    }

    /// Says that the page is dropped, or has become the response.
    func endPage() { place.withLock { $0.take() }?.leave() }

    /// Ends the allotment.
    func end() {
        endPage()
        _ = allotment.withLock { $0.hold(0) { {} } }
    }

    private func hold(_ bytes: Int) -> Bool {
        allotment.withLock { allotment in
            allotment.hold(bytes) {
                // Weak, because the budget keeps this closure until the allotment ends.
                { [weak self] in self?.evict() }
            }
        }
    }

    private func evict() {
        isEvicted.store(true, ordering: .sequentiallyConsistent)
        // Ends the wait for a client that does not read the response, or for the rest of the request.
        if isAnswering.load(ordering: .sequentiallyConsistent) { return channel.close(promise: nil) }
        let channel = channel
        // TLS cannot close one direction alone.
        channel.close(mode: .input).whenFailure { _ in InboundCloseWatcher.endInput(of: channel) }
    }

    /// Throws if the node has needed the memory for other requests meanwhile.
    func check() throws(Problem) {
        if isEvicted.load(ordering: .sequentiallyConsistent) { throw .overloaded(.buffers) }
    }
}
