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
        /// A proxy's visitor can cause it, so the answer is ``RateLimitJSON/refusal``.
        case causedByVisitor

        fileprivate init(_ failure: CallFailure) {
            self =
                if failure.isCausedByVisitor {
                    .causedByVisitor
                } else if failure.code == .invalidArgument {
                    .invalid(failure.message)
                } else {
                    .undecided(failure.message)
                }
        }
    }

    /// Whether a request may pass, and the body of its answer.
    public typealias Verdict = (isAdmitted: Bool, json: [UInt8])

    /// The maximum length of a body, in bytes. It is the same as for a message over gRPC.
    public static let maximumBytes = 1 << 20
    /// The answer OVER_LIMIT, without the statuses of descriptors.
    public static var refusal: Verdict { verdict(CallFailure.refusal) }

    private var check: RateLimitCheck
    /// The requests that only the runtime can decide. Each has its number for ``answer(_:_:_:)``.
    public let missing: [PendingRequest]

    /// Decides what it can at once.
    public init(_ body: [UInt8], on path: DecisionPath) throws(Failure) {
        let request: RateLimitRequest
        do { request = try RateLimitRequest(anyTextInJSON: body) } catch { throw .malformed("\(error)") }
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
    public mutating func finish(on path: DecisionPath) throws(Failure) -> Verdict {
        do { return RateLimitJSON.verdict(try check.finish(on: path, now: path.clock())) } catch {
            throw Failure(error)
        }
    }

    private static func verdict(_ response: RateLimitResponse) -> Verdict {
        // Encoding only fails for messages of type `Any`, and ours have none.
        (response.overallCode == .ok, (try? response.jsonUTF8Bytes()) ?? [])
    }
}
