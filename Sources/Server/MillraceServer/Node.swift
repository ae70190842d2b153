import Dispatch
public import Logging
import MillraceBasics
import MillraceClusterState
import MillraceConnections
import MillraceDiscovery
import MillraceLimiterCore
import MillraceNodeRuntime
import MillracePeerSecurity
import MillracePeerTransport
import MillraceRuleFiles
import MillraceSystemTime
public import NIOCore
import NIOPosix
import Raft
public import ServiceLifecycle
import Synchronization
import WriteAheadLog

/// One node of a cluster, as a service.
///
/// `init` opens the log, and `run()` serves requests. A graceful shutdown hands the node's key ranges over before it
/// closes the front ends. If the task is cancelled, the node stops at once. It can run only once.
public final class Node: Service {
    public let options: NodeOptions
    let driver: NodeDriver
    let path: SharedAllowances
    let incarnation: UInt64
    let logger: Logger
    /// Reached when Redis clients can connect.
    let respIsOpen = Milestone()
    /// Whether a clean stop has begun, and how long the node goes on answering then.
    let stopping: Mutex<StopDelay>
    /// What all ports for applications share.
    let budget: BufferBudget
    let rejectedCalls: RejectedCalls
    let files: NodeFiles
    let reloadRequests = ReloadRequests()
    /// Reached when the node first decides by the rules that it is to start with. With a rules file, that is when the
    /// file has been compared with the cluster's rules, and applied if it is to be.
    let rulesAreKnown: Milestone
    /// Why a cluster without rules has refused the rules file at the start. Then ``rulesAreKnown`` is abandoned.
    let refusalOfFirstRules: Mutex<String?> = Mutex(nil)
    /// Whether the rules file is valid and in force; nil without one, and until that is known.
    let rulesFileIsInForce: Mutex<Bool?> = Mutex(nil)
    let diskSpace: DiskSpace
    private let wal: WriteAheadLog
    private let axesFile: AxesFile
    private let diskClaim: DiskClaim
    private let runtimeGroup: MultiThreadedEventLoopGroup
    private let group: any EventLoopGroup
    private let peerSeed: UInt64
    let process: ProcessFigures = ProcessFigures()
    private let onReady: @Sendable () -> Void

    /// How many threads the front ends should have on this machine. One core is left for the runtime.
    ///
    /// On two cores, a second thread for connections is slower under a pipelined load. Serving them on the runtime's
    /// own loop gains too little to justify letting a flood of requests delay heartbeats.
    public static var frontEndThreads: Int { max(1, min(System.coreCount - 1, 8)) }

    /// The maximum time for the last writes. A disk that hangs must not keep the process alive.
    private static let logTimeout = TimeAmount.seconds(1)

    /// Opens the node's log, which may take seconds. The front ends will run on `group`. The runtime gets a thread of
    /// its own.
    ///
    /// - Parameters:
    ///   - onReady: called once all front ends answer and the node can decide.
    ///   - onFatal: called once if the node must not continue. The process should end with the failure's code.
    public init(
        _ options: NodeOptions, group: any EventLoopGroup, logger: Logger, onReady: @escaping @Sendable () -> Void = {},
        onFatal: @escaping @Sendable (StartFailure) -> Void
    ) throws(StartFailure) {
        try options.validate()
        files = try NodeFiles(options)
        var logger = logger
        logger[metadataKey: "node"] = "\(options.node)"
        let decisionLog = try options.decisionLog.map { path throws(StartFailure) in try DecisionLog(path: path) }
        let (wal, restored) = try Node.openLog(options, logger: logger)
        var random = SystemRandomNumberGenerator()
        // Clients of the HTTP API read it as a signed number.
        incarnation = random.next() >> 1 | 1
        peerSeed = random.next()
        path = SharedAllowances(capacity: options.allowanceCapacity, clock: SystemClock.now, observer: decisionLog)
        var configuration = NodeConfiguration(
            node: NodeID(options.node), address: options.address, incarnation: incarnation, seed: random.next(),
            genesis: Genesis(
                secretHigh: random.next(), secretLow: random.next(), cluster: random.next(),
                parameters: Node.parameters(timescale: options.timescale)),
            timing: NodeConfiguration.Timing(percent: options.timescale))
        configuration.founders = options.founders.map { NodeID($0) }
        configuration.keyMemory = options.keyMemory
        var runtime: NodeRuntime<SharedAllowances>
        do {
            runtime = try NodeRuntime(configuration, restored: restored, store: path, now: SystemClock.now())
        } catch {
            wal.close()
            throw StartFailure(.corrupted, "\(error)")
        }
        guard let diskClaim = DiskClaim(disk: runtime.disk) else {
            wal.close()
            throw StartFailure(
                .configuration,
                "another process on this machine runs with a copy of the data folder '\(options.dataFolder)', and two nodes "
                    + "must not share a disk identity: stop that process, or start this node with an empty folder"
            )
        }
        self.diskClaim = diskClaim
        axesFile = AxesFile(folder: options.dataFolder, logger: logger)
        if let saved = axesFile.read() {
            runtime.resume(from: saved, at: .afterOutage(by: options.wallClock), refills: options.outageRefill)
        }
        runtimeGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        driver = NodeDriver(
            runtime: runtime, loop: runtimeGroup.next(), wal: wal, axesFile: axesFile, facts: options.facts,
            wallClock: options.wallClock, decisionLog: decisionLog, logger: logger, onFatal: onFatal)
        rulesAreKnown = files.rules == nil ? driver.firstReady : Milestone()
        diskSpace = DiskSpace(folder: options.dataFolder) { [driver] isNearlyFull in
            driver.announce { $0.diskChanged(isNearlyFull: isNearlyFull) }
        }
        self.options = options
        stopping = Mutex(StopDelay(chosen: options.stopDelay))
        let limits = ConnectionLimits(files: options.maximumFiles)
        budget = BufferBudget(maximumConnections: limits.applications, maximumRefusals: limits.refusals)
        rejectedCalls = RejectedCalls(loggingTo: logger)
        self.wal = wal
        self.group = group
        self.logger = logger
        self.onReady = onReady
        logger.info(
            "log opened",
            metadata: [
                "data": "\(options.dataFolder)", "log_entries": "\(restored.entries.count)",
                "term": "\(restored.hardState.term)",
            ])
        logKeyMemory()
    }

    // MARK: Running

    public func run() async throws {
        do {
            if let addresses: ListeningAddresses = try await waitForPorts() { try await serve(at: addresses) }
        } catch {
            await close()
            throw error
        }
        await close()
        logger.info("stopped")
    }

    /// Nil if the node is asked to stop meanwhile.
    private func waitForPorts() async throws -> ListeningAddresses? {
        let addresses = ListeningAddresses(options)
        guard let timeout: Duration = options.startTimeout else { return addresses }
        return try await cancelWhenGracefulShutdown { [logger] in
            try await addresses.whenAvailable(within: timeout, logger: logger)
        }
    }

    private func serve(at addresses: ListeningAddresses) async throws {
        try await connectToPeers(at: addresses)
        let frontEnds = FrontEnds(node: self, at: addresses, handler: driver, group: group)
        // Operators do not need the service group's own log messages.
        var quiet = logger
        quiet.logLevel = max(logger.logLevel, .error)
        let search: [any Service] =
            options.source.map { [ClusterSearch(source: $0, driver: driver, logger: logger)] } ?? []
        // Services shut down from the last to the first. So the ports stay open until the ranges are handed over.
        try await ServiceGroup(
            services: fileWatchers + search + [
                frontEnds, ClusterPart(node: self, frontEnds: frontEnds, onReady: onReady),
            ],
            logger: quiet
        ).run()
    }

    private func connectToPeers(at addresses: ListeningAddresses) async throws {
        let configuration = peerConfiguration(at: addresses)
        do {
            try await driver.loop.flatSubmit {
                self.driver.start(configuration, clientAccess: self.clientAccess, searches: self.options.source != nil)
            }
            .get()
        } catch {
            throw StartFailure(.configuration, "\(error)")
        }
        logger.info(
            "node started",
            metadata: [
                "cluster": "\(driver.clusterAtStart.map { String($0, radix: 16) } ?? "none yet")",
                "address": "\(options.address)", "version": "\(Node.version)",
                "incarnation": "\(String(incarnation, radix: 16))", "time_zones": "\(TimeZoneRules.tableVersion)",
            ])
    }

    private func peerConfiguration(at addresses: ListeningAddresses) -> PeerTransport.Configuration {
        // The log knows the members. The configuration may know newer addresses.
        var others = Dictionary(uniqueKeysWithValues: driver.membersAtStart.all.map { ($0.node, $0.address) })
        let needed = others.isEmpty ? options.founders.map { NodeID($0) } : driver.electorsAtStart
        for member in options.members where needed.contains(NodeID(member.id)) || others[NodeID(member.id)] != nil {
            others[NodeID(member.id)] = member.address
        }
        others[NodeID(options.node)] = nil
        var peers = PeerTransport.Configuration(
            node: NodeID(options.node), cluster: driver.clusterAtStart ?? 0, incarnation: incarnation,
            listen: addresses.peers, peers: others, seed: peerSeed)
        peers.expected = needed.filter { $0 != peers.node && $0.rawValue != 0 && others[$0] == nil }
        peers.seeds = options.members.map(\.address).filter { $0 != options.address }
        let limits = ConnectionLimits(files: options.maximumFiles)
        peers.scaleTimes(percent: options.timescale)
        peers.sharedClock = { SystemClock.wall() }
        peers.lookUpHost = { try HostLookup.addresses(of: $0) }
        peers.clientListen = addresses[.clients]
        if !options.secrets.isEmpty { peers.protection = SharedSecret(options.secrets) }
        if options.usesDatagrams { peers.datagrams = SealedDatagrams() }
        peers.clientRefusal = clientRefusal
        if let tls = files.tls {
            if tls.files.authority != nil { peers.protection = MutualTLS(tls) }
            peers.prepareClientConnection = tls.prepare
        }
        if let hardware = options.hardware { peers.protection = peers.protection.map(hardware.connections) }
        peers.clientBudget = budget
        peers.maximumClients = min(options.maximumClients, limits.clients)
        peers.maximumBufferedBytesPerClient = options.maximumBytesOfOneClient
        peers.maximumHandshakes = limits.handshakes
        return peers
    }

    /// Disconnects from the other nodes and closes the log.
    private func close() async {
        try? await driver.loop.flatSubmit { self.driver.stop() }.get()
        let closed = NIOThreadPool.singleton.runIfActive(eventLoop: driver.loop) {
            // Closing the log unlocks the folder, so that comes last.
            self.axesFile.flush()
            self.wal.close()
        }
        let timeout = driver.loop.makePromise(of: Void.self)
        let timer = driver.loop.scheduleTask(in: Node.logTimeout) { timeout.succeed() }
        closed.cascade(to: timeout)
        try? await timeout.futureResult.get()
        timer.cancel()
        driver.firstReady.abandon()
        rulesAreKnown.abandon()
        respIsOpen.abandon()
    }

    /// The runtime's thread lives as long as the node. So calls after the node's end get an answer, too.
    deinit { runtimeGroup.shutdownGracefully(queue: .global()) { _ in } }

    /// Why the node cannot serve requests now, for an operator; nil if it is ready.
    var notReadyReason: String? {
        if stopping.withLock({ $0.hasBegun }) { return "the node is stopping" }
        if let reason = driver.readiness { return reason }
        if files.rules != nil, !rulesAreKnown.isReached { return "the rules of --rules are not in force yet" }
        return options.resp == nil || respIsOpen.isReached ? nil : "the port for Redis clients is about to open"
    }

    /// ``notReadyReason``, for a load balancer, which will need time to notice a stop.
    func answerHealthCheck() -> String? {
        stopping.withLock { $0.healthWasChecked(at: SystemClock.now()) }
        return notReadyReason
    }

    /// Waits until the node can decide by its rules, and Redis clients can connect. Returns false if the node ends or
    /// the task is cancelled first.
    public func waitUntilReady() async -> Bool {
        guard await rulesAreKnown.wait() else { return false }
        return options.resp == nil ? true : await respIsOpen.wait()
    }
}

// MARK: Starting

extension Node {
    private static func parameters(timescale: Int64) -> ClusterParameters {
        var parameters = ClusterParameters()
        parameters.horizon = parameters.horizon * timescale / 100
        return parameters
    }

    private func logKeyMemory() {
        let keys: Int = NodeConfiguration.quietKeys(in: options.keyMemory)
        let metadata: Logger.Metadata = [
            "key_memory": "\(KeyMemory.description(of: options.keyMemory))", "keys": "\(keys)",
            "available": "\(KeyMemory.description(of: AvailableMemory.bytes))",
        ]
        logger.info("memory for keys", metadata: metadata)
        if options.keyMemory > NodeConfiguration.maximumKeyMemory {
            let used: String = KeyMemory.description(of: NodeConfiguration.maximumKeyMemory)
            logger.notice(
                "only \(used) of --key-memory are used, so that a snapshot stays small enough for the other nodes",
                metadata: metadata)
        }
        guard min(options.keyMemory, NodeConfiguration.maximumKeyMemory) > AvailableMemory.bytes else { return }
        logger.warning(
            "--key-memory is more than this process may use, so a flood of keys can end it: lower the setting",
            metadata: metadata)
    }

    private static func openLog(
        _ options: NodeOptions, logger: Logger
    ) throws(StartFailure) -> (WriteAheadLog, PersistedState) {
        try RestoreMark.checkIsAbsent(in: options.dataFolder)
        // The log says to which cluster it belongs.
        let identity = DataIdentity(node: options.node, cluster: "")
        do throws(WALError) {
            let disk: FileDisk
            do { disk = try FileDisk(path: options.dataFolder) } catch { throw .disk(error) }
            return try WriteAheadLog.open(disk: options.hardware?.disk(disk) ?? disk, identity: identity) { notice in
                logger.warning("log repaired", metadata: ["what": "\(notice)"])
            }
        } catch {
            switch error {
            case .corrupted: throw StartFailure(.corrupted, "\(error)")
            case .identity: throw StartFailure(.configuration, "\(error)")
            case .disk(let cause) where [.locked, .notPermitted, .outOfDescriptors].contains(cause.code):
                // This is a mistake in the configuration and not a failure of the disk.
                throw StartFailure(.configuration, "\(error)")
            case .disk, .entryTooLarge, .queueFull: throw StartFailure(.disk, "\(error)")
            }
        }
    }
}
