import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime

/// What is the same for callers at nodes and at embedded clients.
extension SimulatedCluster {
    /// A process that takes requests: a node's or a client's.
    struct Caller {
        var node: Int?
        var client: Int?
        var process: AnyObject
        var store: TableStore
        var directory: RuleDirectory
    }

    /// The process of a node, or of a client if `place` counts on from the nodes. Nil if it is down or paused, or does
    /// not know the rules.
    func caller(at place: Int) -> Caller? {
        guard place >= nodes.count else {
            guard let process = nodes[place].process, let directory = process.directory,
                nodes[place].pausedUntil <= time
            else { return nil }
            return Caller(node: place, process: process, store: process.store, directory: directory)
        }
        let i = place - nodes.count
        guard let process = clients[i].process, let directory = process.directory, clients[i].pausedUntil <= time else {
            return nil
        }
        return Caller(client: i, process: process, store: process.store, directory: directory)
    }

    func submit(_ requests: [PendingRequest], by caller: Caller) {
        if let node = caller.node {
            act(node) { runtime, now in runtime.submit(requests, sink: node, now: now) }
        } else if let client = caller.client {
            submit(requests, client: client)
        }
    }

    /// Submits a call on its caller's thread.
    func submit(_ call: Call, to store: TableStore, now: ClockTime) -> Submission {
        store.submit(call, drift: parameters.drift, now: now)
    }

    /// Lets a runtime finish its events, and books the waiting requests that it has admitted from allowances.
    func bookSpending<Result>(of store: TableStore, _ finish: () -> Result) -> Result {
        store.notesSpending = true
        let result: Result = finish()
        store.notesSpending = false
        for (bucket, cost) in store.spending.takeAll() { book(bucket.time(of: cost)!, of: bucket) }
        return result
    }

    /// Books tokens that a holder has spent for a caller who hears of it as of an owner's decision.
    func book(_ span: Int64, of bucket: RequestedBucket) {
        guard !quotaCallers.buckets.contains(bucket.id) else { return }
        trace.fold(UInt64(bitPattern: span))
        guard let book = books.openPlace(ofDecided: bucket.id) else { return }
        let (number, reserve) = (books.nextAdmission(), books.ledgers[book].reserve(closedTo: bucket))
        books.ledgers[book].spentByOwner(Ledger.Admission(time: time, span: span, number: number, reserve: reserve))
    }

    /// Runs `body` after `delay`, or once the caller is awake again. It does not run if the caller has died.
    func after(_ delay: Int64, at caller: Caller, _ body: @escaping (SimulatedCluster) -> Void) {
        after(delay) { cluster in
            guard cluster.isAlive(caller) else { return }
            let until: Int64 =
                caller.node.map { cluster.nodes[$0].pausedUntil } ?? cluster.clients[caller.client!].pausedUntil
            if until > cluster.time { cluster.after(until - cluster.time, at: caller, body) } else { body(cluster) }
        }
    }

    func isAlive(_ caller: Caller) -> Bool {
        if let node = caller.node { return nodes[node].process === caller.process }
        return clients[caller.client!].process === caller.process
    }

    func clock(of caller: Caller) -> ClockTime {
        caller.node.map { nodes[$0].clock(at: time) } ?? clients[caller.client!].clock.reading(at: time)
    }
}
