import MillraceClusterState
import NIOCore
import NIOPosix
import Synchronization

/// Encodes copies of the state on another thread, since a large one takes longer than an election. It does one at a
/// time, since each takes much memory.
struct ImageEncoder {
    /// Completes when all copies are encoded.
    private(set) var idle: EventLoopFuture<Void>

    init(loop: any EventLoop) { idle = loop.makeSucceededVoidFuture() }

    /// `make` must call its parameter `consuming`, and not `$0`. Otherwise it keeps a copy until it returns, and the
    /// node must copy each page that it changes meanwhile.
    mutating func encode<Value: Sendable>(
        _ image: StateImage, with make: @escaping @Sendable (consuming StateImage) -> Value
    ) -> EventLoopFuture<Value> {
        // The closure must not keep the image, or all its pages would be freed at once.
        let box: Mutex<StateImage?> = Mutex(image)
        let result: EventLoopFuture<Value> = idle.flatMapWithEventLoop { _, loop in
            NIOThreadPool.singleton.runIfActive(eventLoop: loop) { make(box.withLock { $0.take()! }) }
        }
        idle = result.map { _ in }
        return result
    }
}
