import Foundation
import MillraceAccessTokens
import MillraceBasics
import MillraceClusterState
import MillraceConnections
import MillraceDataPlaneShares
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import MillracePeerSecurity
import MillracePeerTransport
import MillraceRESPFrontend
import Raft
import Synchronization
import WriteAheadLog

extension Node {
    public func metricsText() async -> String {
        let figures = try? await driver.withRuntime { runtime, _ in
            (runtime.view, runtime.accountFigures, runtime.journalFigures, runtime.slotsByRule)
        }
        guard let (view, accounts, journal, slots) = figures,
            let (transport, connected) = try? await driver.transportStatistics(),
            let traffic = try? await driver.trafficFigures()
        else { return "" }
        var metrics = MetricsText()
        metrics.gauge("millrace_ready", "1 if this node is able to decide.", notReadyReason == nil ? 1 : 0)
        addMachine(to: &metrics)
        metrics.add(view)
        metrics.add(accounts)
        metrics.add(journal)
        for (rule, held, waiting) in slots {
            metrics.gauge("millrace_slots_held", "Slots that are taken in the cluster.", held, "rule=\"\(rule)\"")
            metrics.gauge(
                "millrace_slots_waiting", "Callers that wait for a slot in the cluster.", waiting, "rule=\"\(rule)\"")
        }
        metrics.add(view.ownerCounters)
        metrics.add(view.holderCounters)
        metrics.add(view.lenderCounters, transport)
        metrics.add(driver.comparison, at: view.raft.id)
        metrics.add(driver.logStatistics)
        metrics.add(transport, connected: connected)
        metrics.add(driver.quotaFigures.withLock { $0 })
        metrics.add(
            driver.unsupportedRequests.withLock { $0 }, plainCommands: driver.plainCommandCount.load(ordering: .relaxed)
        )
        metrics.add(traffic, inPlace: path.decisionsByRule, overloads: path.overloads.byRule)
        metrics.add(rejectedCalls)
        metrics.add(takeoversOf: view.ownerCounters, syncsOf: driver.logStatistics)
        metrics.add(
            BudgetsUsed(
                connections: Double(budget.connectionCount) / Double(budget.maximumConnections),
                memory: Double(budget.heldBytes) / Double(budget.maximumBytes),
                waiting: Double(view.waitingAtHolder) / Double(Holder.maximumWaiting),
                clients: Double(transport.clients) / Double(options.maximumClients)))
        return metrics.text
    }

    /// The program, and the files that it depends on.
    private func addMachine(to metrics: inout MetricsText) {
        metrics.gauge("millrace_build_info", "The program's version.", 1, "version=\"\(Node.version)\"")
        process.add(to: &metrics, maximumFiles: options.maximumFiles)
        if let disk: DiskSpace.Figures = diskSpace.figures {
            metrics.gauge("millrace_disk_free_bytes", "The space that is left for the data folder.", disk.free)
            metrics.gauge("millrace_disk_size_bytes", "The size of the data folder's file system.", disk.size)
        }
        if let tls: TLSIdentity = files.tls {
            metrics.gauge(
                "millrace_certificate_expiry_timestamp_seconds", "When the certificate in use expires, in Unix time.",
                Int64(tls.expires.timeIntervalSince1970))
        }
        if let isInForce: Bool = rulesFileIsInForce.withLock({ $0 }) {
            metrics.gauge("millrace_rules_file_ok", "1 if the rules file is valid and in force.", isInForce ? 1 : 0)
        }
        if let isOutdated: Bool = files.tokens?.tokens.areOutdated {
            metrics.gauge("millrace_token_file_ok", "1 if the token file is valid and in force.", isOutdated ? 0 : 1)
        }
    }
}

extension MetricsText {
    fileprivate mutating func add(_ view: NodeView) {
        gauge("millrace_raft_term", "The current term.", view.raft.term)
        gauge(
            "millrace_raft_leader", "The leader's number; 0 if none is known.", view.raft.leader?.rawValue ?? 0)
        gauge("millrace_raft_commit_index", "The last entry known to be committed.", view.raft.commitIndex)
        gauge("millrace_raft_applied_index", "The last entry applied.", view.raft.appliedIndex)
        gauge("millrace_log_format", "The format of the log's new entries.", view.format.rawValue)
        gauge("millrace_ranges_owned", "Key ranges that this node serves.", view.served.nonzeroBitCount)
        gauge("millrace_owner_buckets", "Live buckets of those ranges.", view.buckets)
        gauge("millrace_bounds", "Bounds in the replicated state.", view.bounds)
        gauge("millrace_key_budget", "The maximum number of live keys in the cluster.", view.maximumKeys)
        gauge(
            "millrace_key_budget_used_ratio", "How much of its part of that budget this node's fullest range uses.",
            view.keyBudgetUsed)
        gauge("millrace_rules", "Rules in force.", view.rules.count)
        gauge("millrace_requests_waiting", "Requests that wait for an owner's decision.", view.waitingAtHolder)
        gauge(
            "millrace_requests_waiting_for_log", "Groups of requests that wait here for the log.", view.waitingAtOwner)
    }

    fileprivate mutating func add(_ comparison: ReplicaComparison?, at node: NodeID) {
        gauge(
            "millrace_replica_compared_index", "The entry at which nodes have last compared their states; 0 if none.",
            comparison?.entry ?? 0)
        gauge(
            "millrace_replica_differs", "1 if no majority has shared this node's state at that entry.",
            comparison?.different.contains(node) == true ? 1 : 0)
    }

    fileprivate mutating func add(_ accounts: AccountFigures) {
        gauge("millrace_account_counters", "Counters of quotas: one for each key and period.", accounts.counters)
        gauge("millrace_account_blocks", "Blocks of keys.", accounts.blocks)
        gauge("millrace_account_plans", "Stored plans.", accounts.plans)
        gauge("millrace_account_names", "Keys whose names are stored.", accounts.names)
        gauge("millrace_idempotency_keys", "Idempotency keys that are remembered.", accounts.ids)
        gauge(
            "millrace_idempotency_keys_shortened_life_seconds",
            "How long they last while a lack of memory makes them go early; otherwise 0.",
            Double(accounts.idsKeptFor ?? 0) / 1e9)
        gauge(
            "millrace_idempotency_keys_nearly_full",
            "1 if calls or grants will soon find no room for theirs; otherwise 0.",
            accounts.areIdsNearlyFull ? 1 : 0)
        counter(
            "millrace_idempotency_keys_no_room_total", "Calls that failed because their idempotency key found no room.",
            accounts.refusedIds)
        counter("millrace_notices_total", "Notices that the cluster has made.", accounts.notices)
        counter(
            "millrace_expired_reservations_total", "Reservations that have expired in the cluster.",
            accounts.expiredReservations)
        gauge("millrace_account_budget", "The room for customers and plain keys, in counters.", accounts.budget)
        gauge("millrace_account_budget_used_ratio", "How much of that budget is used.", accounts.budgetUsed)
        counter(
            "millrace_account_no_room_total", "Requests refused because their key was new and that budget had no room.",
            accounts.refusedKeys)
        gauge(
            "millrace_cluster_clock_ahead_seconds", "How far the cluster's clock is ahead of this node's wall clock.",
            Double(accounts.clockAhead) / 1e9)
        gauge(
            "millrace_cluster_clock_offset_seconds",
            "How far the cluster's clock is ahead of a majority's wall clocks; negative if it is behind.",
            Double(accounts.clockOffset) / 1e9)
    }

    fileprivate mutating func add(_ journal: JournalFigures) {
        counter("millrace_journal_lines_total", "Lines that the cluster has written to its journal.", journal.lines)
        gauge("millrace_journal_waiting_lines", "Lines that not all readers have acknowledged yet.", journal.waiting)
        gauge("millrace_journal_outbox_used_ratio", "How much of the outbox those lines fill.", journal.used)
        counter(
            "millrace_journal_dropped_lines_total", "Lines that a full outbox has dropped.", journal.dropped)
        gauge(
            "millrace_journal_oldest_age_seconds", "How long the oldest line has waited; 0 if none waits.",
            Double(journal.oldestAge) / 1e9)
        gauge(
            "millrace_journal_refuses_when_full", "1 if a full outbox refuses calls, and 0 if it drops lines.",
            journal.whenFull == .refuse ? 1 : 0)
        gauge(
            "millrace_journal_seconds_left", "When the outbox will be full if no line is freed; +Inf if none waits.",
            journal.timeLeft.map { String($0 / 1_000_000_000) } ?? "+Inf")
        for reader in journal.readers {
            gauge(
                "millrace_journal_reader_age_seconds", "How long the oldest line has waited for a reader.",
                Double(reader.oldestAge) / 1e9, "reader=\"\(reader.name)\"")
        }
    }

    fileprivate mutating func add(_ owner: Owner.Counters) {
        counter("millrace_owner_reports_total", "Usage reports answered.", owner.reports)
        counter("millrace_owner_reports_repeated_total", "Repeated usage reports.", owner.repeatedReports)
        counter("millrace_owner_admitted_total", "Requests admitted by this owner.", owner.admitted)
        counter("millrace_owner_refused_total", "Requests refused by this owner.", owner.refused)
        counter("millrace_owner_allowances_total", "Allowances handed out.", owner.allowances)
        counter("millrace_owner_bounds_proposed_total", "Bounds proposed.", owner.boundsProposed)
        counter("millrace_owner_takeovers_total", "Ranges taken over.", owner.takeovers)
        counter(
            "millrace_owner_no_room_total", "Requests refused because their key was new and its limit had no room.",
            owner.refusedKeys)
    }

    fileprivate mutating func add(_ holder: Holder.Counters) {
        counter("millrace_misses_total", "Requests that the local table could not decide.", holder.requests)
        counter(
            "millrace_misses_admitted_total", "Requests that the table could not decide, and that were admitted.",
            holder.admitted)
        counter(
            "millrace_misses_refused_total", "Requests that the table could not decide, and that were over the limit.",
            holder.refused)
        counter(
            "millrace_misses_unavailable_total", "Requests that the table could not decide, and that got no answer.",
            holder.unavailable)
        counter("millrace_isolated_total", "Requests decided while cut off from the owner.", holder.isolated)
        counter("millrace_reports_total", "Usage reports sent, without repeats.", holder.reports)
        counter("millrace_reports_repeats_total", "Usage reports that were repeated.", holder.repeats)
        counter("millrace_allowances_total", "Allowances received.", holder.allowances)
        counter("millrace_allowances_lost_total", "Allowances dropped for lack of room.", holder.lostAllowances)
    }

    fileprivate mutating func add(_ lender: Lender.Counters, _ transport: PeerTransportStatistics) {
        gauge(
            "millrace_clients", "Embedded clients that are connected.", transport.clients)
        counter("millrace_lender_reports_total", "Reports of embedded clients that were answered.", lender.reports)
        counter(
            "millrace_lender_admitted_total", "Clients' requests admitted from this node's allowances.", lender.admitted
        )
        counter(
            "millrace_lender_refused_total", "Clients' requests refused by this node without asking the owner.",
            lender.refused)
        counter(
            "millrace_lender_forwarded_total", "Clients' requests forwarded to owners.", lender.forwarded)
        counter("millrace_lender_allowances_total", "Allowances lent to clients.", lender.lent)
        counter(
            "millrace_clients_messages_total", "Messages from and to embedded clients.",
            transport.clientMessagesReceived + transport.clientMessagesSent)
        counter(
            "millrace_clients_refused_total", "Embedded clients that were sent to another node.",
            transport.refusedClients)
        counter(
            "millrace_peer_violations_total", "Invalid messages from other nodes.",
            transport.violations)
    }

    fileprivate mutating func add(_ quotas: QuotaFigures) {
        gauge("millrace_quota_streams", "Data planes (Envoys with quotas) that are connected.", quotas.streams)
        gauge("millrace_quota_subscriptions", "The buckets of all data planes.", quotas.subscriptions)
        counter("millrace_quota_assignments_total", "Assignments sent to data planes.", quotas.assignments)
        counter("millrace_quota_tokens_total", "Tokens in these assignments.", quotas.tokens)
        for (outcome, count) in [("allowed", quotas.allowed), ("denied", quotas.denied)] {
            counter(
                "millrace_quota_requests_total", "Requests that data planes have reported.", count,
                "outcome=\"\(outcome)\"")
        }
    }

    fileprivate mutating func add(_ unsupported: UnsupportedRequests, plainCommands: Int) {
        counter(
            "millrace_redis_plain_commands_total", "Plain commands and libraries' scripts, one for each key.",
            plainCommands)
        let listed: [(labels: String, count: UInt64)] = unsupported.reported.map {
            (#"kind="\#($0.kind)",name="\#($0.name)",client="\#($0.client)""#, $0.count)
        }
        for (labels, count) in listed + [(#"kind="unlisted""#, unsupported.unlisted)] {
            counter(
                "millrace_redis_unsupported_total", "Scripts, commands and values that Millrace lacks.", count, labels)
        }
    }

    fileprivate mutating func add(_ log: LogStatistics) {
        counter("millrace_log_syncs_total", "Syncs of the log.", log.syncs)
        counter("millrace_log_bytes_total", "Bytes written to the log.", log.bytes)
        gauge(
            "millrace_log_last_sync_seconds",
            "How long the last sync took, or how long the disk has been busy now if that is longer.",
            Double(log.lastSyncNanoseconds) / 1e9)
    }

    fileprivate mutating func add(_ transport: PeerTransportStatistics, connected: Set<NodeID>) {
        for (peer, statistics) in transport.peers.sorted(by: { $0.key < $1.key }) {
            let label = "peer=\"\(peer)\""
            gauge(
                "millrace_peer_connected", "1 if there is a direct connection.", connected.contains(peer) ? 1 : 0, label
            )
            counter("millrace_peer_messages_sent_total", "Messages sent.", statistics.messagesSent, label)
            counter(
                "millrace_peer_messages_received_total", "Messages received.", statistics.messagesReceived, label)
            counter("millrace_peer_bytes_sent_total", "Bytes sent.", statistics.bytesSent, label)
            counter("millrace_peer_bytes_received_total", "Bytes received.", statistics.bytesReceived, label)
            counter("millrace_peer_datagrams_sent_total", "Datagrams sent.", statistics.datagramsSent, label)
            counter(
                "millrace_peer_datagrams_received_total", "Datagrams received.", statistics.datagramsReceived, label)
        }
        counter(
            "millrace_datagrams_dropped_total", "Datagrams that were forged, repeated or late.",
            transport.droppedDatagrams)
    }
}
