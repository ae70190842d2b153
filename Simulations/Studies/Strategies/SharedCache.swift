package import MillraceLimiterCore

/// **A shared cache**: one server has the bucket, and each request asks it. An example is Redis with a script.
///
/// It is exact while the server lives, but every request needs a round trip. Without the server, there is no limiter.
///
/// With a replica, the server reports each admission without waiting for an answer. If the replica hears nothing for
/// ``suspicion``, it takes over and tells the machines. Tokens of admissions that it has not heard of can then be spent
/// again. During a partition, both serve.
package final class SharedCache: Coordinator {
    package enum Message: Sendable {
        case ask(Int)
        case answer(Int, isAllowed: Bool)
        /// From the server to its replica: the used part of the bucket, in nanoseconds of virtual time. It is also the
        /// heartbeat.
        case state(used: Int64, epoch: Int)
        /// "I am the server now."
        case serving(epoch: Int)

        /// A request's number, and the bucket's identity, limit and verdict where applicable.
        var bytes: Int {
            switch self {
            case .ask: 8 + 16 + 24
            case .answer: 8 + 1
            case .state: 16 + 8 + 4
            case .serving: 4
            }
        }
    }

    /// How long a request waits for its answer.
    static let timeout: Int64 = 1_000_000_000
    /// How long a machine waits before it repeats a question, if the links lose messages.
    static let repeatAfter: Int64 = 50_000_000
    /// The time between the server's heartbeats.
    static let heartbeat: Int64 = 100_000_000
    /// How long a replica waits for a heartbeat before it takes over.
    static let suspicion: Int64 = 500_000_000
    /// The maximum number of answers that a server remembers for repeated questions.
    static let maximumAnswers = 65_536

    private enum Role {
        case client(server: Int)
        case server
        case replica
    }

    private struct Pending {
        var request: Int
        var deadline: ClockTime
        var askedAt: ClockTime
    }

    private let clients: Int
    private let place: Int
    private let repeats: Bool
    /// The server's replica, or the replica's server.
    private let partner: Int?
    private var role: Role
    private var bucket: LocalBucket
    private var epoch = 0
    private var lastHeard: ClockTime?
    private var lastSaid: ClockTime?
    private var pending: [Pending] = []
    /// Answers by machine and request, and the order in which to forget them.
    private var answered: [CacheRequest: Bool] = [:]
    private var order: [CacheRequest] = []
    private var oldest = 0

    private struct CacheRequest: Hashable {
        var from: Int
        var request: Int
    }

    /// Machines from 0 to `clients` - 1 ask; `clients` is the server, and the next one, if `hasReplica`, its replica.
    init(_ limit: Limit, place: Int, clients: Int, hasReplica: Bool, repeats: Bool) {
        self.clients = clients
        self.place = place
        self.repeats = repeats
        bucket = LocalBucket(limit)
        role = place < clients ? .client(server: clients) : place == clients ? .server : .replica
        partner = !hasReplica || place < clients ? nil : place == clients ? clients + 1 : clients
    }

    package static func essential(of machines: [SharedCache]) -> Int { machines[0].clients }

    package func request(_ request: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        guard case .client(let server) = role else { preconditionFailure("servers take no requests") }
        pending.append(Pending(request: request, deadline: now + SharedCache.timeout, askedAt: now))
        send(.ask(request), to: server, &orders)
    }

    package func receive(_ message: Message, from: Int, now: ClockTime, _ orders: inout Orders<Message>) {
        switch (message, role) {
        case (.ask(let request), .server):
            let question = CacheRequest(from: from, request: request)
            let isAllowed: Bool
            if let known = answered[question] {
                isAllowed = known
            } else {
                isAllowed = bucket.spend(1, now: now)
                if isAllowed {
                    orders.spent.append(1)
                    tellReplica(now, &orders)
                }
                if repeats { remember(question, isAllowed) }
            }
            send(.answer(request, isAllowed: isAllowed), to: from, &orders)
        case (.answer(let request, let isAllowed), .client):
            // A repeated question may be answered twice, or after the wait.
            guard let at = pending.firstIndex(where: { $0.request == request }) else { return }
            pending.remove(at: at)
            orders.answers.append((request, isAllowed ? .allowed : .limited))
        case (.state(let used, let epoch), .replica) where epoch >= self.epoch:
            self.epoch = epoch
            lastHeard = now
            bucket.setUsed(used, now: now)
        case (.serving(let epoch), .client) where epoch > self.epoch:
            self.epoch = epoch
            role = .client(server: from)
            // Requests that wait for the old server's answer are sent to the new one.
            for i in pending.indices {
                pending[i].askedAt = now
                send(.ask(pending[i].request), to: from, &orders)
            }
        case (.serving(let epoch), .server) where epoch > self.epoch,
            (.state(_, let epoch), .server) where epoch > self.epoch:
            self.epoch = epoch
            role = .replica
            lastHeard = now
        default:
            // The question went to a server that does not serve, or the message belongs to an earlier epoch.
            break
        }
    }

    package func tick(now: ClockTime, _ orders: inout Orders<Message>) {
        switch role {
        case .client(let server):
            while let first = pending.first, now >= first.deadline {
                orders.answers.append((first.request, .unavailable))
                pending.removeFirst()
            }
            guard repeats else { return }
            for i in pending.indices where now - pending[i].askedAt >= SharedCache.repeatAfter {
                pending[i].askedAt = now
                send(.ask(pending[i].request), to: server, &orders)
            }
        case .server:
            if partner != nil, lastSaid.map({ now - $0 >= SharedCache.heartbeat }) ?? true { tellReplica(now, &orders) }
        case .replica:
            guard let heard = lastHeard else {
                lastHeard = now
                return
            }
            guard now - heard > SharedCache.suspicion else { return }
            role = .server
            epoch += 1
            for client in 0..<clients { send(.serving(epoch: epoch), to: client, &orders) }
            if let partner { send(.serving(epoch: epoch), to: partner, &orders) }
        }
    }

    private func tellReplica(_ now: ClockTime, _ orders: inout Orders<Message>) {
        guard let partner else { return }
        lastSaid = now
        send(.state(used: bucket.used(now: now), epoch: epoch), to: partner, &orders)
    }

    private func remember(_ question: CacheRequest, _ isAllowed: Bool) {
        answered[question] = isAllowed
        order.append(question)
        guard order.count - oldest > SharedCache.maximumAnswers else { return }
        answered[order[oldest]] = nil
        oldest += 1
    }

    private func send(_ message: Message, to other: Int, _ orders: inout Orders<Message>) {
        orders.sends.append((other, message, message.bytes))
    }
}
