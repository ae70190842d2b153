import NIOCore

/// Runs a connection's task on the connection's event loop.
///
/// On a thread of Swift's pool, each request would wake that thread and the loop twice. That costs more than a call.
final class LoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    init(_ loop: any EventLoop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
