import GRPCMessages
public import LimiterCore
import SwiftProtobuf

/// A request of Envoy's rate limit service as JSON, which envoyproxy/ratelimit answers over HTTP.
///
///     var check = try RateLimitJSON(body, on: path)
///     …                                              // answer each of `check.missing`, then of `returnIfRefused`
///     let (isAdmitted, json) = try check.finish(on: path)
public struct RateLimitJSON: Sendable {
    /// Why there is no answer. The texts say what is wrong and what to do.
    public enum Failure: Error, Equatable {
        /// The body cannot be read.
        case malformed(String)
        /// The request can never succeed.
        case invalid(String)
        /// Nobody can decide now.
        case undecided(String)

        fileprivate init(_ failure: CallFailure) {
            self = failure.code == .invalidArgument ? .invalid(failure.message) : .undecided(failure.message)
        }
    }

    private var check: RateLimitCheck
    /// The requests that only the runtime can decide. Each has its number for ``answer(_:_:_:)``.
    public let missing: [PendingRequest]

    /// Decides what it can at once.
    public init(_ body: [UInt8], on path: DecisionPath) throws(Failure) {
        let request: RateLimitRequest
        do { request = try RateLimitRequest(jsonUTF8Bytes: body) } catch { throw .malformed("\(error)") }
        do throws(CallFailure) {
            guard let directory = path.directory else { throw CallFailure(.starting) }
            check = try RateLimitCheck(request, in: directory)
        } catch { throw Failure(error) }
        // The request is admitted at this instant, so the clock must be read after the request has arrived.
        missing = check.start(on: path, now: path.clock())
    }

    /// Takes the decision about one of the missing requests.
    public mutating func answer(_ number: UInt64, _ decision: Decision, _ span: HeldSpan?) {
        check.answer(Int(number), decision, span)
    }

    /// Call it when the missing requests are answered. Returns further ones, with which the tokens of a refused request
    /// go back to their owners.
    public mutating func returnIfRefused(on path: DecisionPath) -> [PendingRequest] {
        check.returnIfRefused(on: path, now: path.clock())
    }

    /// Call it once all requests are answered.
    public mutating func finish(on path: DecisionPath) throws(Failure) -> (isAdmitted: Bool, json: [UInt8]) {
        do throws(CallFailure) {
            let response = try check.finish(on: path, now: path.clock())
            // Encoding only fails for messages of type `Any`, and ours have none.
            return (response.overallCode == .ok, (try? response.jsonUTF8Bytes()) ?? [])
        } catch { throw Failure(error) }
    }
}
