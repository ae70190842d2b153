import MillraceAccounts
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners

/// Gives the holder the requests that the table could not decide. Those for a quiet key of this node go straight on to
/// the owner, and those that no allowance can decide take the direct lane to the log.
struct CallIntake: ~Copyable {
    /// The keys of the last requests that this node owns. It is a property only to reuse its memory.
    private var ownKeys: [KeyIdentity?] = []
    private var pauses = PauseWatch()

    mutating func resume(after pause: Int64, now: ClockTime) { pauses.resume(after: pause, now: now) }

    /// Takes a list of requests. It goes through them twice, so that their memory is on its way when it is needed.
    mutating func submit(
        _ requests: [PendingRequest], sink: Int, holder: inout Holder, owner: inout Owner,
        accounts: inout AccountProposer, replica: borrowing Replica, store: some AllowanceStore, now: ClockTime
    ) {
        var requests: [PendingRequest] = requests
        if pauses.hasJustStalled(now: now), let directory = holder.directory {
            // Each is asked only once, since its caller may hang up at any moment.
            requests = requests.filter { request in
                guard pauses.isTooOld(request, in: directory, now: now) else { return true }
                holder.turnAway(request, sink: sink, .paused, now: now)
                return false
            }
        }
        ownKeys.removeAll(keepingCapacity: true)
        holder.expectDecisions(requests.count)
        for i in requests.indices {
            if requests[i].mayNeedOnlyItsRate,
                let rate = accounts.rateAlone(for: requests[i], of: &holder, from: replica, now: now)
            {
                requests[i].bucket = rate
            }
            let (id, range) = (requests[i].bucket.id, requests[i].bucket.range)
            let isOwn: Bool = !requests[i].bucket.asksAccount && owner.isServing(range)
            ownKeys.append(isOwn ? holder.identity(of: requests[i].bucket, key: requests[i].keyBytes) : nil)
            holder.prefetch(id)
            replica.state.accounts.prefetch(requests[i].bucket, .chunk)
            if isOwn { owner.prefetch(ownKeys[i]?.id ?? id, in: range, state: replica.state) }
        }
        for i in requests.indices {
            replica.state.accounts.prefetch(requests[i].bucket, .page)
            if requests[i].isDirect {
                accounts.submit(direct: requests[i], sink: sink, to: &holder, from: replica, store: store, now: now)
                continue
            }
            CallIntake.submit(
                requests[i], key: ownKeys[i], sink: sink, holder: &holder, owner: &owner, state: replica.state, now: now
            )
        }
    }

    /// Takes one request. `key` is its identity, if that has been worked out.
    static func submit(
        _ request: PendingRequest, key: KeyIdentity?, sink: Int, holder: inout Holder, owner: inout Owner,
        state: borrowing ReplicatedState, now: ClockTime
    ) {
        if state.accounts.hasBlocks, state.mayBeBlocked(request, at: holder) {
            var request: PendingRequest = request
            request.mayBeBlocked = true
            return holder.submit(request, sink: sink, now: now)
        }
        guard let group = holder.submit(request, sink: sink, beside: owner.processID, now: now) else { return }
        let verdict = owner.admit(group, to: request.bucket, key: key, state: state, now: now)
        holder.finish(request, sink: sink, verdict: verdict, now: now)
    }
}
