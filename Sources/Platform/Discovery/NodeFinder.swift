import Dispatch
package import Logging
package import MillraceBasics
package import NIOCore

/// Finds the nodes' addresses. It reads files and looks names up on threads that may block, so the event loop keeps
/// running.
///
/// Call all methods on the loop.
package final class NodeFinder {
    /// How long to wait for the remaining look-ups once some addresses are known.
    private static let lookupTimeout = TimeAmount.milliseconds(100)

    private let source: NodeSource
    private let loop: any EventLoop
    private let logger: Logger
    private var book = AddressBook()
    /// The names being looked up. A slow look-up is not repeated while it is in flight.
    private var underWay: Set<Address> = []
    /// Why the file or the service cannot be read.
    private var sourceTrouble: String?
    /// The caller that waits for addresses.
    private var waiting: EventLoopPromise<Void>?
    /// The look-ups that it waits for, until ``timeout`` fires.
    private var awaited: Set<Address> = []
    private var timeout: Scheduled<Void>?

    package init(_ source: NodeSource, loop: any EventLoop, logger: Logger) {
        self.source = source
        self.loop = loop
        self.logger = logger
    }

    /// The addresses known now.
    package var addresses: [Address] { book.addresses }

    /// Each name with its addresses. It has none until a look-up has succeeded.
    package var addressesByName: [(name: Address, addresses: [Address])] { book.addressesByName }

    /// What could not be looked up the last time, and why; nil if all is well.
    package var trouble: String? { sourceTrouble ?? book.trouble }

    /// Repeats all look-ups. Completes when all have finished, or after a short wait if an address is known by then.
    package func refresh() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        switch source {
        case .addresses(let names):
            book.setNames(names)
            return lookUp()
        case .file(let path): return read { () throws(DiscoveryError) in try NodeFile.read(path) }
        case .service(let name): return read { () throws(DiscoveryError) in try ServiceLookup.addresses(of: name) }
        }
    }

    private func read(
        _ names: @escaping @Sendable () throws(DiscoveryError) -> [Address]
    ) -> EventLoopFuture<Void> {
        block { Result(catching: names) }
            .assumeIsolated().flatMap { [self] result in
                switch result {
                case .success(let names):
                    sourceTrouble = nil
                    book.setNames(names)
                case .failure(let error):
                    // Keep using the previous names.
                    if sourceTrouble == nil {
                        logger.warning("node discovery failed", metadata: ["why": "\(error)"])
                    }
                    sourceTrouble = error.description
                }
                return lookUp()
            }.nonisolated()
    }

    private func lookUp() -> EventLoopFuture<Void> {
        var asked: Set<Address> = []
        for name in book.names {
            guard (try? SocketAddress(ipAddress: name.host, port: name.port)) == nil else {
                book.lookedUp(name, .success([name]))
                continue
            }
            guard underWay.insert(name).inserted else { continue }
            asked.insert(name)
            block {
                Result { () throws(DiscoveryError) in
                    try HostLookup.addresses(of: name.host).map { Address(host: $0, port: name.port) }
                }
            }.assumeIsolated().whenSuccess { [self] result in lookedUp(name, result) }
        }
        let promise = loop.makePromise(of: Void.self)
        waiting?.succeed()
        waiting = promise
        awaited = asked
        timeout?.cancel()
        timeout = loop.assumeIsolated().scheduleTask(in: Self.lookupTimeout) { [self] in
            awaited = []
            answerIfDone()
        }
        answerIfDone()
        return promise.futureResult
    }

    private func lookedUp(_ name: Address, _ result: Result<[Address], DiscoveryError>) {
        underWay.remove(name)
        if book.lookedUp(name, result) {
            switch result {
            case .success: logger.info("a node's name can be looked up again", metadata: ["name": "\(name)"])
            case .failure(let error):
                logger.warning("skipping a node name that does not resolve", metadata: ["why": "\(error)"])
            }
        }
        awaited.remove(name)
        answerIfDone()
    }

    private func answerIfDone() {
        // No address is known, so wait for the last look-up.
        guard let promise = waiting, awaited.isEmpty, !book.addresses.isEmpty || underWay.isEmpty else { return }
        waiting = nil
        timeout?.cancel()
        promise.succeed()
    }

    /// Runs `body` on a thread that may block for a long time. A new queue gets a thread of its own, so lookups that
    /// hang delay neither each other nor the application's pools.
    private func block<Value: Sendable>(_ body: @escaping @Sendable () -> Value) -> EventLoopFuture<Value> {
        let promise = loop.makePromise(of: Value.self)
        DispatchQueue(label: "millrace-lookup").async { promise.succeed(body()) }
        return promise.futureResult
    }
}
