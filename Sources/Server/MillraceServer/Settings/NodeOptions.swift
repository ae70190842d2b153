public import MillraceBasics
package import MillraceDiscovery
public import MillraceHTTPFrontend
package import MillraceNodeRuntime
import MillraceOwners
public import MillracePeerSecurity
public import MillraceRESPFrontend
package import MillraceRuleFiles

/// The settings of one node.
public struct NodeOptions: Sendable {
    public var node: UInt32
    /// The nodes that form the cluster, if it does not exist yet. Afterwards only their addresses count, as places to
    /// look for it. Empty for a node that joins a cluster.
    public var members: [Member]
    /// Where the other nodes reach this one.
    public var address: Address
    /// Where this node listens for the others; nil for ``address``.
    public var listen: Address?
    /// Where to look for the other nodes; nil if `members` are enough.
    package var source: NodeSource?
    /// The number of founders of a new cluster, if their addresses come only from `source`. Nodes 1 to this number
    /// found the cluster, and others join it.
    public var size: UInt32?
    public var dataFolder: String
    public var http: Address?
    /// The DNS names under which operators open the page.
    public var httpNames: [String] = []
    /// How long an HTTP connection may be idle before it is closed. Only whole seconds count.
    public var httpIdleTimeout: Duration = .seconds(HTTPServer.Configuration.standardIdleSeconds)
    /// The proxies whose addresses in `X-Forwarded-For` are passed over.
    public var trustedProxies: TrustedProxies = .loopback
    public var resp: Address?
    /// Where Redis clients reach this node, as Sentinel answers say; nil to derive it from ``resp``.
    public var respAnnounce: Address?
    /// A further name by which Sentinel clients may ask for the primary.
    public var sentinelName: String?
    /// The libraries' scripts that the Redis port answers.
    public var redisScripts: KnownScripts = .standard
    /// The address for Envoy's rate limit service.
    public var grpc: Address?
    /// The address for embedded clients.
    public var clients: Address?
    /// The shared secrets with which nodes authenticate each other. The node dials with the first and accepts all of
    /// them. If empty, no secret protects the connections.
    public var secrets: [ClusterSecret] = []
    /// The password that RESP clients must send with `AUTH`.
    public var respPassword: String?
    /// The node's certificate. With it, all front ends speak TLS; with an authority, so do the nodes among themselves.
    public var tls: TLSFiles?
    /// A token that all applications share, for HTTP and embedded clients. It has only the scope `decide`.
    public var token: String?
    /// The file with the tokens that HTTP, RESP and embedded clients may use (``TokenList``).
    public var tokensFile: String?
    /// The files and folders with the rules to apply once the cluster is formed, if it has no rules yet.
    public var rulesPaths: [String] = []
    /// What ``rulesPaths`` hold, if that has been read. Nodes of one process share it: a pipe can be read only once.
    package var rules: RuleSet?
    /// Whether to apply ``rulesPaths`` at each start, and whenever they change.
    public var watchesRules: Bool = false
    /// Whether the node may listen on non-loopback addresses without TLS.
    public var isInsecure = false
    /// Scales all timeouts and intervals, in percent. Use 300 for a network across continents.
    public var timescale: Int64 = 100
    /// Whether short messages between owners and holders travel as datagrams. All nodes must have the same setting.
    public var usesDatagrams = false
    /// The file that records each admission (``DecisionLog``), for tests.
    public var decisionLog: String?
    /// The maximum number of buckets in this node's allowance table.
    public var allowanceCapacity = 262_144
    /// The maximum number of embedded clients.
    public var maximumClients = Lender.maximumClients
    /// The maximum number of bytes queued for one embedded client, except for rules.
    package var maximumBytesOfOneClient = 32 << 20
    /// The maximum number of open files and connections (``OpenFileLimit``).
    public var maximumFiles = 65_536
    /// The memory for live keys, in bytes. The smallest value among the nodes counts for the whole cluster.
    public var keyMemory: Int = KeyMemory.standard()
    package var wallClock: WallClock = .ofMachine
    /// Nil to use the disk and the network as they are. No setting leads here.
    package var hardware: (any Hardware)?
    /// Which outages refill buckets.
    package var outageRefill: OutageRefill = .always
    /// Whether a stopping node first hands its ranges over. Otherwise a stop costs as much as a crash.
    public var handsOver = true
    /// How long a stopping node goes on answering after it reports that it is not ready. Nil for two seconds if its
    /// health has been checked lately, and otherwise none.
    public var stopDelay: Duration? = .zero
    /// How long a starting node waits for a name or a port that it needs for listening. With nil, such an obstacle
    /// counts as wrong configuration.
    public var startTimeout: Duration?

    /// - Parameter address: where the others reach this node; nil to take it from `members`.
    public init(node: UInt32, members: [Member], address: Address? = nil, dataFolder: String) throws(StartFailure) {
        guard let address = address ?? members.first(where: { $0.id == node })?.address else {
            throw StartFailure(
                .configuration,
                members.isEmpty
                    ? "--address is missing: say where the other nodes will reach this one, such as 10.0.0.4:7104"
                    : "node \(node) is not among the members \(members.map(\.description).joined(separator: ",")): "
                        + "give --node one of their numbers, or add it to --cluster on every node")
        }
        self.node = node
        self.members = members
        self.address = address
        self.dataFolder = dataFolder
    }

    /// The nodes that form the cluster, if it does not exist yet. Empty for a node that joins one.
    ///
    /// They are the same on each node, whatever a name server answers to one of them. So no two groups can each form a
    /// cluster.
    var founders: [UInt32] {
        guard let size else { return members.map(\.id) }
        return node <= size ? (0..<size).map { $0 + 1 } : []
    }

    /// What the node tells the others about itself. Nobody can dial a wildcard, but the host at which the other nodes
    /// reach this one is one of the addresses that it stands for.
    var facts: NodeFacts {
        let listening: Address? = resp.map { $0.isWildcard ? Address(host: address.host, port: $0.port) : $0 }
        return NodeFacts(
            version: Node.version, respAddress: respAnnounce ?? (listening?.isWildcard == true ? nil : listening))
    }

    /// The rules to start with; nil without ``rulesPaths``.
    package func readRules() throws(StartFailure) -> RuleSet? {
        guard rules == nil, !rulesPaths.isEmpty else { return rules }
        guard !watchesRules || !rulesPaths.contains(where: TextFile.isPipe) else {
            throw StartFailure(.configuration, "--watch-rules cannot follow a pipe: give --rules a file or a folder")
        }
        do { return try RuleSet(loading: rulesPaths) } catch { throw StartFailure(.configuration, "--rules: \(error)") }
    }

    /// Throws if the options are invalid. Call this before anything is started.
    public func validate() throws(StartFailure) {
        guard (1...UInt32(Member.maximumMembers)).contains(size ?? 1) else {
            throw StartFailure(
                .configuration, "--size: a new cluster has 1 to \(Member.maximumMembers) nodes; use three or five")
        }
        guard node > 0, !members.isEmpty || source != nil else {
            throw StartFailure(
                .configuration, "a node needs a positive number, and members or an address to find its cluster")
        }
        guard (20...10_000).contains(timescale) else {
            throw StartFailure(.configuration, "--timescale must be from 20 to 10000 percent, not \(timescale)")
        }
        guard httpIdleTimeout >= .seconds(1) else {
            throw StartFailure(.configuration, "--http-idle-timeout must be at least 1s")
        }
        guard maximumFiles >= ConnectionLimits.minimumFiles else {
            throw StartFailure(
                .configuration,
                "the process may open only \(maximumFiles) files per node, and connections count as files: at least "
                    + "\(ConnectionLimits.minimumFiles) are needed. Raise the limit (ulimit -n, LimitNOFILE= in systemd)"
            )
        }
        guard keyMemory >= KeyMemory.minimum else {
            throw StartFailure(
                .configuration, "the memory for keys must be at least \(KeyMemory.description(of: KeyMemory.minimum))")
        }
        guard !watchesRules || !rulesPaths.isEmpty else {
            throw StartFailure(.configuration, "--watch-rules has nothing to watch: name a file or folder with --rules")
        }
        try checkAddresses()
        try checkPorts()
        guard secrets.isEmpty || tls?.authority == nil else {
            throw StartFailure(
                .configuration,
                "nodes authenticate with either a secret or certificates, not both: omit --secret-file or --tls-ca"
            )
        }
    }

    private func checkAddresses() throws(StartFailure) {
        let ports: [(port: ListeningAddresses.Port, address: Address)] = ListeningAddresses(self).all
        for (i, (port, one)) in ports.enumerated() where one.port != 0 {
            let twin = ports[..<i].first { $0.address.overlaps(one) }
            guard let twin else { continue }
            let first: String = twin.port == .address ? "the port for nodes" : "--\(twin.port)"
            throw StartFailure(.configuration, "\(first) and --\(port) both use port \(one.port): give each its own")
        }
        guard listen == nil || !address.isWildcard && address.port != 0 else {
            throw StartFailure(
                .configuration,
                "other nodes cannot dial \(address): say where they reach this one in --address or --cluster")
        }
        guard let respAnnounce else { return }
        guard resp != nil else {
            throw StartFailure(.configuration, "--resp-announce names a port that is closed: open it with --resp")
        }
        guard !respAnnounce.isWildcard, respAnnounce.port != 0, NodeFacts.isPlain(respAnnounce.host) else {
            throw StartFailure(
                .configuration,
                "--resp-announce: Redis clients cannot dial \(respAnnounce): name a host and a port that they reach")
        }
    }

    /// Traffic that leaves this machine must be encrypted, and callers must authenticate.
    private func checkPorts() throws(StartFailure) {
        try checkPortsOfCallers()
        try checkPeersPort()
    }

    private var hasCredentials: Bool { token != nil || respPassword != nil || tokensFile != nil }

    private func checkPortsOfCallers() throws(StartFailure) {
        guard !isInsecure else { return }
        let ports: [(name: String, address: Address?, flag: String, password: String)] = [
            ("HTTP", http, "--http", "--token"), ("RESP", resp, "--resp", "--resp-password"),
            ("gRPC", grpc, "--grpc", "--token"), ("the port for embedded clients", clients, "--clients", "--token"),
        ]
        for (name, address, flag, password) in ports {
            guard let address, !address.isLoopback else { continue }
            if tls == nil {
                throw StartFailure(
                    .configuration,
                    "\(name) would listen on \(address) without TLS, where anybody could read and send: choose a loopback "
                        + "address for \(flag), add a certificate with --tls-cert and --tls-key, or add --insecure if you "
                        + "trust the network")
            }
            if !hasCredentials {
                throw StartFailure(
                    .configuration,
                    "\(name) would serve anybody who reaches \(address): add --tokens or \(password), choose a loopback address for "
                        + "\(flag), or add --insecure if you trust the network")
            }
        }
    }

    /// Whoever poses as a node can do all that a credential guards, so `--insecure` then leaves this port closed.
    private func checkPeersPort() throws(StartFailure) {
        guard !isInsecure || hasCredentials else { return }
        var others = [address, listen ?? address] + members.map(\.address)
        if case .addresses(let seeds)? = source { others += seeds }
        if secrets.isEmpty, tls?.authority == nil, let open = others.first(where: { !$0.isLoopback }) {
            throw StartFailure(
                .configuration,
                "the nodes would talk over \(open) in the clear, and accept anyone as a node: make a secret with "
                    + "'millrace secret new' and give it to all nodes with --secret-file"
                    + (hasCredentials
                        ? ". Without it, anyone could bypass the access tokens and passwords"
                        : ", or add --insecure if you trust the network between them"))
        }
    }
}
