import Dispatch
import HTTPTypes
import Testing

@testable import MillraceHTTPFrontend

@Suite(.timeLimit(.minutes(10))) struct WorkQueueTests {
    /// There are more jobs than Swift has threads, and none of them ends.
    @Test func jobsUpToTheLimitBlockNoTask() async throws {
        let queue = WorkQueue()
        let caller = Caller(of: HTTPRequest(method: .put, scheme: nil, authority: nil, path: "/"))
        let limit = WorkQueue.maximumWaitingBytes / WorkQueue.minimumJobBytes
        let end = DispatchSemaphore(value: 0)
        let job: @Sendable () -> Void = { end.wait() }
        var details: [String] = []
        await withTaskGroup(of: String.self) { group in
            for _ in 0...limit {
                group.addTask {
                    do throws(Problem) { try await queue.run(for: caller, job) } catch { return error.detail }
                    return "done"
                }
            }
            for await detail in group {
                details.append(detail)
                group.cancelAll()
            }
        }
        #expect(details[0].hasPrefix("too many of your requests"))
        #expect(details.dropFirst().allSatisfy { $0 == "the node is stopping" })
        for _ in 0..<limit { end.signal() }
        // All the room comes back.
        while (try? await queue.run(for: caller, bytes: WorkQueue.maximumWaitingBytes, { true })) == nil {
            try await Task.sleep(for: .milliseconds(1))
        }
    }
}
