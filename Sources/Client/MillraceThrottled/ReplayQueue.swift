import Synchronization

/// A bounded queue for work that was refused and should be done later. It keeps elements in memory and, if you wish,
/// more of them on disk.
///
/// A caller that is refused puts its work into the queue, and a task of lower priority takes it out when there are
/// tokens again. Elements come out in the order in which they went in, each of them once. All methods may be called
/// from any thread.
///
/// ```swift
/// let later = ReplayQueue<Email>(capacity: 10_000, whenFull: .refuse)
/// // Where a request is refused:
/// try later.put(email)
/// // In a task of its own, at low priority:
/// for await email in later {
///     _ = try await client.tryAcquire(
///         "mail", key: "all", retrying: Backoff(), limits: .init(attempts: 1_000, time: .seconds(3600)))
///     try await send(email)
/// }
/// ```
public final class ReplayQueue<Element: Sendable>: AsyncSequence, Sendable {
    /// What happens when an element is put into a full queue.
    public enum WhenFull: Sendable, Hashable {
        /// ``put(_:)`` throws, and the caller keeps its work.
        case refuse
        /// The oldest element is dropped, and counted in ``dropped``.
        case dropOldest
        /// The new element is dropped, and counted in ``dropped``.
        case dropNewest
    }

    /// The queue is full or finished, or its file cannot be used.
    public struct Refused: Error, Equatable, Sendable, CustomStringConvertible {
        public var description: String
    }

    /// A file for the elements beyond the queue's capacity.
    public struct Spill: Sendable {
        let path: String
        let maximumBytes: Int
        let encode: @Sendable (Element) throws -> [UInt8]
        let decode: @Sendable ([UInt8]) throws -> Element

        /// Stores elements in the file at `path`, which grows to at most `maximumBytes`.
        ///
        /// Elements that an earlier process left in the file come out first. If that process died just after it took an
        /// element, that element comes out again.
        public init(
            path: String, maximumBytes: Int, encode: @escaping @Sendable (Element) throws -> [UInt8],
            decode: @escaping @Sendable ([UInt8]) throws -> Element
        ) {
            self.path = path
            self.maximumBytes = maximumBytes
            self.encode = encode
            self.decode = decode
        }
    }

    private struct State {
        /// The oldest elements, except at the start, when an earlier process may have left older ones on disk.
        var memory: [Element] = []
        var head = 0
        var file: SpillFile?
        var waiting: [(number: UInt64, continuation: CheckedContinuation<Element?, Never>)] = []
        var nextNumber: UInt64 = 0
        var cancelled: Set<UInt64> = []
        var dropped = 0
        var isFinished = false

        var memoryCount: Int { memory.count - head }
    }

    private let capacity: Int
    private let whenFull: WhenFull
    private let spill: Spill?
    private let state: Mutex<State>

    /// Makes a queue of at most `capacity` elements, all in memory.
    public init(capacity: Int, whenFull: WhenFull) {
        precondition(capacity >= 1, "a queue needs room for at least one element")
        self.capacity = capacity
        self.whenFull = whenFull
        spill = nil
        state = Mutex(State())
    }

    /// Makes a queue of at most `capacity` elements in memory, and more on disk. Throws if the file cannot be used.
    public init(capacity: Int, spill: Spill, whenFull: WhenFull) throws {
        precondition(capacity >= 1, "a queue needs room for at least one element")
        self.capacity = capacity
        self.whenFull = whenFull
        self.spill = spill
        var state = State()
        do { state.file = try SpillFile(path: spill.path, maximumBytes: spill.maximumBytes) } catch {
            throw Refused(description: "\(error)")
        }
        self.state = Mutex(state)
    }

    /// The number of elements in the queue.
    public var count: Int { state.withLock { $0.memoryCount + ($0.file?.count ?? 0) } }
    /// The number of elements that were dropped.
    public var dropped: Int { state.withLock { $0.dropped } }

    /// Puts an element at the end. Throws ``Refused`` after ``finish()``, or if the queue is full and refuses.
    public func put(_ element: Element) throws {
        let taker: CheckedContinuation<Element?, Never>? = try state.withLock { state in
            if state.isFinished {
                throw Refused(
                    description:
                        "the queue has been finished, so nobody takes elements from it: do not put any in after finish()"
                )
            }
            if !state.waiting.isEmpty { return state.waiting.removeFirst().continuation }
            // Elements on disk are newer than those in memory. To keep the order, new ones follow them there until the
            // disk is empty.
            if state.file?.count ?? 0 == 0, state.memoryCount < capacity {
                state.memory.append(element)
                return nil
            }
            if let spill, state.file != nil {
                let bytes = try spill.encode(element)
                if try state.file!.append(bytes) { return nil }
            }
            try full(element, &state)
            return nil
        }
        taker?.resume(returning: element)
    }

    private func full(_ element: Element, _ state: inout State) throws {
        switch whenFull {
        case .refuse:
            throw Refused(
                description:
                    "the queue is full with \(state.memoryCount + (state.file?.count ?? 0)) elements: try again later, or "
                    + "give up this one")
        case .dropNewest:
            state.dropped += 1
        case .dropOldest:
            state.dropped += 1
            _ = try take(&state)
            guard let spill, state.file != nil else {
                state.memory.append(element)
                return
            }
            // The oldest element on disk moves to memory, which makes room on disk.
            if state.memoryCount < capacity, let bytes = try state.file!.take() {
                state.memory.append(try spill.decode(bytes))
            }
            if try !state.file!.append(spill.encode(element)) { state.dropped += 1 }
        }
    }

    private func take(_ state: inout State) throws -> Element? {
        if state.memoryCount > 0 {
            defer {
                state.head += 1
                if state.head > 64, state.head * 2 > state.memory.count {
                    state.memory.removeFirst(state.head)
                    state.head = 0
                }
            }
            return state.memory[state.head]
        }
        guard let spill, let bytes = try state.file?.take() else { return nil }
        return try spill.decode(bytes)
    }

    /// Says that no more elements follow. Iteration ends after the last element.
    public func finish() {
        let waiting = state.withLock { state in
            state.isFinished = true
            defer { state.waiting = [] }
            return state.waiting
        }
        for (_, continuation) in waiting { continuation.resume(returning: nil) }
    }

    /// Takes the oldest element without waiting; nil if there is none. Throws if the file cannot be read.
    public func take() throws -> Element? { try state.withLock { try take(&$0) } }

    /// Takes the oldest element, and waits if there is none. Nil if the task is cancelled, or if the queue is finished
    /// and empty.
    ///
    /// An element that cannot be read from the file is skipped and counted in ``dropped``.
    public func next() async -> Element? {
        let number = state.withLock { state in
            defer { state.nextNumber += 1 }
            return state.nextNumber
        }
        // Discard any cancellation that arrived after the answer.
        defer { state.withLock { _ = $0.cancelled.remove(number) } }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let (isReady, element): (Bool, Element?) = state.withLock { state in
                    if state.cancelled.remove(number) != nil { return (true, nil) }
                    while true {
                        do {
                            if let element = try take(&state) { return (true, element) }
                            break
                        } catch { state.dropped += 1 }
                    }
                    if state.isFinished { return (true, nil) }
                    state.waiting.append((number, continuation))
                    return (false, nil)
                }
                if isReady { continuation.resume(returning: element) }
            }
        } onCancel: {
            let waiting: CheckedContinuation<Element?, Never>? = state.withLock { state in
                guard let at = state.waiting.firstIndex(where: { $0.number == number }) else {
                    state.cancelled.insert(number)
                    return nil
                }
                return state.waiting.remove(at: at).continuation
            }
            waiting?.resume(returning: nil)
        }
    }

    /// Takes the elements from the queue, one after the other. Several iterators share them.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let queue: ReplayQueue

        /// The next element; nil at the end.
        public mutating func next() async -> Element? { await queue.next() }
    }

    /// Makes an iterator, which removes the elements that it returns.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(queue: self) }
}
