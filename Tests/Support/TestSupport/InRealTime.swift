internal import Dispatch
internal import Foundation
internal import Synchronization
public import Testing

/// Runs a test after those that only compute, on a thread of its own. Use it for tests with sockets, processes or time
/// limits.
///
/// All tests start at once and share as many threads as there are cores. Beside tests that compute, working connections
/// would look dead. A test that blocks its thread would also hold up all others. Tests in real time mostly wait, so a
/// few of them run together.
public struct InRealTime: TestTrait, SuiteTrait, TestScoping {
    public var isRecursive: Bool { true }

    /// Ends when no other thread of this process has wanted the processor for a moment. The processor time would not
    /// tell: on a busy machine, threads that compute get little of it.
    private static let computing = Task(executorPreference: OwnThread()) {
        var idleLooks: Int = 0
        while idleLooks < 10 {
            usleep(20_000)
            let threads: [String] = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? []
            let running: Int = threads.count {
                (try? String(contentsOfFile: "/proc/self/task/\($0)/stat", encoding: .utf8))?.contains(") R ") == true
            }
            idleLooks = running > 1 ? 0 : idleLooks + 1
        }
    }

    /// A function waits for the other tests before its time limit begins. Each of its cases then gets a thread.
    public func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? { test.isSuite ? nil : self }

    public func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        guard testCase != nil else {
            await Self.computing.value
            await Turnstile.tests.enter()
            defer { Turnstile.tests.leave() }
            return try await function()
        }
        let alarm: DispatchWorkItem? = Self.alarm(for: test)
        defer { alarm?.cancel() }
        try await withoutActuallyEscaping(function) { function in
            // Unstructured tasks of the test do not inherit the thread. But they inherit the priority, so they run
            // first.
            let task = Task(executorPreference: OwnThread(), priority: .high) { try await function() }
            try await withTaskCancellationHandler(operation: { try await task.value }, onCancel: { task.cancel() })
        }
    }

    /// Ends the process if a quick test hangs. A time limit only cancels, which a wait for an event loop ignores.
    private static func alarm(for test: Test) -> DispatchWorkItem? {
        guard Tier.current == .quick else { return nil }
        let seconds: Int = Int(test.timeLimit?.components.seconds ?? 300) + 30
        let alarm = DispatchWorkItem { fatalError("\(test.id) has not ended within \(seconds) s") }
        DispatchQueue(label: "an alarm").asyncAfter(deadline: .now() + .seconds(seconds), execute: alarm)
        return alarm
    }
}

extension Trait where Self == InRealTime {
    /// ``InRealTime``.
    public static var inRealTime: Self { Self() }
}

/// A serial queue. The system gives it a thread whenever it has work.
private final class OwnThread: TaskExecutor {
    private let queue = DispatchQueue(label: "a test in real time")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// Lets a limited number of tests pass at a time, in the order in which they came.
private final class Turnstile: Sendable {
    static let tests = Turnstile(places: 8)

    private struct State {
        var free: Int
        var waiting: [CheckedContinuation<Void, Never>] = []
    }

    private let state: Mutex<State>

    init(places: Int) { state = Mutex(State(free: places)) }

    func enter() async {
        await withCheckedContinuation { continuation in
            let isFree = state.withLock { state in
                guard state.free == 0 else {
                    state.free -= 1
                    return true
                }
                state.waiting.append(continuation)
                return false
            }
            if isFree { continuation.resume() }
        }
    }

    func leave() {
        let next = state.withLock { state -> CheckedContinuation<Void, Never>? in
            guard state.waiting.isEmpty else { return state.waiting.removeFirst() }
            state.free += 1
            return nil
        }
        next?.resume()
    }
}
