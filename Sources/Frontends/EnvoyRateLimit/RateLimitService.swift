import MillraceGRPCMessages
package import MillraceLimiterCore
package import SwiftProtobuf

/// `RateLimitService/ShouldRateLimit` and `millrace.v1.Reservations` for the calls of one connection.
package struct RateLimitService {
    package enum Step {
        case answered([UInt8])
        /// Only the runtime can decide these requests of the exchange.
        case undecided(any Exchange, [PendingRequest])
    }

    let path: SharedAllowances
    private var directory: RuleDirectory?
    private var generation = -1

    package init(path: SharedAllowances) { self.path = path }

    /// Decides a request from the node's table if that is possible. With `isCharge`, it reports what was used already.
    package mutating func start(_ message: [UInt8], isCharge: Bool = false, by caller: (any DomainCaller)? = nil)
        throws(CallFailure) -> Step
    {
        let request = try RateLimitRequest(anyTextIn: message)
        return try start(RateLimitCheck(request, isCharge ? .charge : .take, by: caller, in: currentDirectory()))
    }

    /// The same for a reservation.
    package mutating func reserve(_ message: [UInt8], from address: String, by caller: (any DomainCaller)? = nil)
        throws(CallFailure) -> Step
    {
        try start(ReserveExchange(message, from: address, by: caller, in: currentDirectory()))
    }

    /// The same for the end of a reservation.
    package mutating func commit(_ message: [UInt8]) throws(CallFailure) -> Step {
        _ = try currentDirectory()
        return try start(CommitExchange(message))
    }

    private mutating func currentDirectory() throws(CallFailure) -> RuleDirectory {
        // Read the generation first: if the rules change in between, they are only loaded once more.
        let current = path.generation
        if current != generation {
            generation = current
            directory = path.directory
        }
        guard let directory else { throw CallFailure(.starting) }
        return directory
    }

    private func start(_ exchange: consuming some Exchange) throws(CallFailure) -> Step {
        let requests: [PendingRequest] = exchange.proceed(on: path)
        guard requests.isEmpty else { return .undecided(exchange, requests) }
        return .answered(try exchange.reply())
    }
}

extension Message {
    /// Decodes the message of a call.
    package init(message: [UInt8]) throws(CallFailure) {
        do { try self.init(serializedBytes: message) } catch {
            throw CallFailure(.invalidArgument, "the message is not a valid \(Self.protoMessageName): \(error)")
        }
    }

    /// The message as bytes. Encoding only fails if a required field is missing, and ours have none.
    package var encoded: [UInt8] { (try? serializedBytes()) ?? [] }
}
