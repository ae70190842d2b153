import ServiceLifecycle

/// Follows something on a disk while the node runs.
///
/// Watchers look again and again, and do not ask the kernel for events. That also notices a link that now points to
/// another file, which is how Kubernetes changes secrets and ConfigMaps.
protocol FileWatcher: Sendable {
    /// The pause between two looks.
    static var interval: Duration { get }

    /// Looks once, and acts on what has changed. `isAsked` says that the operator has asked for a reload.
    mutating func look(isAsked: Bool) async
}

extension FileWatcher {
    /// A service that looks at once, then after each interval and each request.
    func service(_ requests: ReloadRequests) -> any Service { WatchService(watcher: self, requests: requests) }
}

private struct WatchService<Watcher: FileWatcher>: Service {
    let watcher: Watcher
    let requests: ReloadRequests

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var watcher: Watcher = watcher
            var (seen, count): (Int, Int) = (0, 0)
            while !Task.isCancelled {
                await watcher.look(isAsked: count > seen)
                seen = count
                count = await requests.wait(forMoreThan: seen, atMost: Watcher.interval)
            }
        }
    }
}
