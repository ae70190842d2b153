/// A thread for work that blocks, such as a sync. The threads of Swift's tasks and of event loops must never block.
package struct WorkerThread: @unchecked Sendable {
    // `@unchecked Sendable`: on macOS the handle is a pointer. Only the C library follows it, from any thread.
    private let handle: pthread_t

    /// Runs `body` on a new thread. No signal is delivered to it.
    ///
    /// - Parameter name: at most 15 bytes, for `top` and debuggers.
    package init(name: String, _ body: @escaping @Sendable () -> Void) {
        final class Box: Sendable {
            let body: @Sendable () -> Void

            init(_ body: @escaping @Sendable () -> Void) { self.body = body }
        }

        var all = sigset_t()
        var previous = sigset_t()
        sigfillset(&all)
        pthread_sigmask(SIG_SETMASK, &all, &previous)
        defer { pthread_sigmask(SIG_SETMASK, &previous, nil) }
        #if canImport(Darwin) || canImport(Musl)
            var handle: pthread_t?
        #else
            var handle: pthread_t = 0
        #endif
        let result = pthread_create(
            &handle, nil,
            { box in
                // The argument is optional only on Linux.
                Unmanaged<Box>.fromOpaque((box as UnsafeMutableRawPointer?)!).takeRetainedValue().body()
                return nil
            },
            Unmanaged.passRetained(
                Box {
                    Self.setName(name)
                    body()
                }
            ).toOpaque())
        precondition(result == 0, "cannot create a thread (\(result))")
        self.handle = (handle as pthread_t?)!
    }

    /// Names the calling thread.
    private static func setName(_ name: String) {
        #if canImport(Darwin)
            pthread_setname_np(name)
        #else
            // Swift's Glibc module does not offer `pthread_setname_np`.
            let file = open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC)
            guard file >= 0 else { return }
            _ = write(file, name, name.utf8.count)
            close(file)
        #endif
    }

    /// Whether the caller runs on this thread.
    package var isCurrent: Bool { pthread_equal(handle, pthread_self()) != 0 }

    /// Waits for the thread to exit. Call this or ``detach()`` once.
    package func join() { pthread_join(handle, nil) }

    /// Lets the thread end on its own.
    package func detach() { pthread_detach(handle) }
}
