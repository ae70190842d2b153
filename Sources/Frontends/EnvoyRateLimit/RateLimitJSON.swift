import MillraceGRPCMessages
public import MillraceLimiterCore
import SwiftProtobuf

/// A request of Envoy's rate limit service as JSON, which envoyproxy/ratelimit answers over HTTP.
///
///     var check = try RateLimitJSON(body, on: path)
///     …                                              // answer what `check.proceed` returns, until that is empty
///     let (isAdmitted, json) = try check.verdict()
public struct RateLimitJSON: Sendable {
    /// Why there is no answer. The texts say what is wrong and what to do.
    public enum Failure: Error, Equatable {
        /// The body cannot be read.
        case malformed(String)
        /// The request can never succeed.
        case invalid(String)
        /// The caller may not ask about this domain.
        case forbidden(domain: String)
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

    package init(_ body: [UInt8], by caller: (any DomainCaller)? = nil, on path: SharedAllowances) throws(Failure) {
        let request: RateLimitRequest
        do { request = try RateLimitRequest(anyTextInJSON: body) } catch { throw .malformed("\(error)") }
        do throws(CallFailure) {
            guard let directory = path.directory else { throw CallFailure(.starting) }
            check = try RateLimitCheck(request, by: caller, in: directory)
        } catch { throw error.code == .permissionDenied ? .forbidden(domain: request.domain) : Failure(error) }
    }

    /// Submits the next calls, and returns those that only the runtime can answer; none if the verdict is ready.
    public mutating func proceed(on path: SharedAllowances) -> [PendingRequest] { check.proceed(on: path) }

    /// Takes the answer to the request with this number.
    public mutating func take(_ answer: Call.Answer, to number: UInt64) { check.take(answer, to: number) }

    /// Call it once all requests are answered.
    public func verdict() throws(Failure) -> Verdict {
        do { return RateLimitJSON.verdict(try check.response()) } catch { throw Failure(error) }
    }

    private static func verdict(_ response: RateLimitResponse) -> Verdict {
        // Encoding only fails for messages of type `Any`, and ours have none.
        (response.overallCode == .ok, (try? response.jsonUTF8Bytes()) ?? [])
    }
}
