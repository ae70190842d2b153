import MillraceLimiterCore

/// A call of `GetRateLimits`, from its requests to their answers. The requests for one key act in the call's order.
///
///     var call = GubernatorCall(requests, in: directory, on: path, now: now, wallTime: time)
///     submit(call.start())
///     …                                              // as the decisions come:
///     submit(call.decided(number, decision, wallTime: time))
///     if let answers = call.answers { … }
struct GubernatorCall: Sendable {
    /// The unanswered requests for one key, by their places in the call.
    private struct Lane {
        /// Those that are not submitted yet.
        var queue: ArraySlice<Int> = []
        /// The number of those that are.
        var submitted: Int = 0
    }

    private var answered: [GubernatorAnswer?] = []
    /// The unanswered requests, by their places.
    private var checks: [Int: GubernatorCheck] = [:]
    private var lanes: [[UInt8]: Lane] = [:]

    /// Answers what the node's table can decide. `wallTime` is in milliseconds since 1970.
    init(
        _ requests: [GubernatorRequest], in directory: RuleDirectory, on path: SharedAllowances, now: ClockTime,
        wallTime: Int64
    ) {
        answered.reserveCapacity(requests.count)
        for request in requests {
            do { answered.append(try add(request, in: directory, on: path, now: now, wallTime: wallTime)) } catch {
                answered.append(.invalid(error.description))
            }
        }
    }

    /// The answer to the next request; nil if it has to wait.
    private mutating func add(
        _ request: GubernatorRequest, in directory: RuleDirectory, on path: SharedAllowances, now: ClockTime,
        wallTime: Int64
    ) throws(LimitError) -> GubernatorAnswer? {
        let key: [UInt8] = try request.key()
        // Nothing may pass, so nothing has to be counted.
        guard request.limit != 0 else { return GubernatorAnswer(isOverLimit: request.hits > 0, resetTime: wallTime) }
        let check = try GubernatorCheck(request, key: key, in: directory)
        if lanes[key] == nil, let answer = check.decide(on: path, now: now, wallTime: wallTime) { return answer }
        checks[answered.count] = check
        lanes[key, default: Lane()].queue.append(answered.count)
        return nil
    }

    /// The number of unanswered requests.
    var waitingCount: Int { checks.count }

    /// One for each request; nil as long as some are missing.
    var answers: [GubernatorAnswer]? { checks.isEmpty ? answered.compactMap { $0 } : nil }

    /// Returns the first requests for the runtime. Only `maximum` requests may wait, and the later ones fail.
    mutating func start(maximum: Int) -> [PendingRequest] {
        let waiting: [Int] = answered.indices.filter { answered[$0] == nil }
        for place in waiting.dropFirst(maximum) {
            if let check = checks.removeValue(forKey: place) { lanes[check.key]?.queue.removeLast() }
            answered[place] = .failure(GubernatorCheck.message(.overloaded))
        }
        return waiting.compactMap { checks[$0]?.key }.flatMap { advance($0) }
    }

    /// Takes the decision about a request, and returns those that follow.
    mutating func decided(_ number: UInt64, _ decision: Decision, wallTime: Int64) -> [PendingRequest] {
        let place = Int(number)
        guard var check = checks.removeValue(forKey: place) else { preconditionFailure("a second decision: \(number)") }
        guard let answer = check.decided(decision, wallTime: wallTime) else {
            checks[place] = check
            return [check.call.numbered(number).request]
        }
        answered[place] = answer
        lanes[check.key]?.submitted -= 1
        return advance(check.key)
    }

    /// The next requests for a key, once the last ones are answered: all that can be decided together.
    private mutating func advance(_ key: [UInt8]) -> [PendingRequest] {
        guard var lane = lanes[key], lane.submitted == 0, let first = lane.queue.first.flatMap({ checks[$0] }) else {
            return []
        }
        let shared: Int = lane.queue.prefix { checks[$0]?.canBeDecided(with: first) == true }.count
        let next: ArraySlice<Int> = lane.queue.prefix(max(1, shared))
        (lane.queue, lane.submitted) = (lane.queue.dropFirst(next.count), next.count)
        lanes[key] = lane
        return next.compactMap { checks[$0]?.call.numbered(UInt64($0)).request }
    }
}
