import HTTPTypes
import Hummingbird
import MillraceClient
import NIOCore
import Synchronization

/// The permits that one middleware has taken for a request.
final class Admission: Sendable {
    /// Those of the middlewares that the task has passed so far, outermost first.
    @TaskLocal static var enclosing: [Admission] = []
    /// How many middlewares the process has made. With several, one may stop a request that another has counted.
    static let middlewareCount = Atomic<Int>(0)

    let permits: [MillraceClient.Permit]
    let decision: MillraceClient.Decision
    private let target: String?
    /// Which responses stay counted; nil if all do.
    private let counts: (@Sendable (HTTPResponse.Status) -> Bool)?
    private let isUndone = Atomic<Bool>(false)

    init(
        _ permits: [MillraceClient.Permit], for request: Request, decision: MillraceClient.Decision,
        counts: (@Sendable (HTTPResponse.Status) -> Bool)?
    ) {
        (self.permits, self.decision, self.counts, target) = (permits, decision, counts, request.head.path)
    }

    /// Those that stand for this request. A handler may dispatch others in the same task, which count on their own.
    static func all(of request: Request) -> [Admission] {
        enclosing.filter { admission in
            let isUndone: Bool = admission.isUndone.load(ordering: .relaxed)
            return !isUndone && admission.target == request.head.path
        }
    }

    /// A request that one middleware stops is billed by none. A call without an id stays counted.
    static func undoAll(of request: Request) { for admission in all(of: request) { admission.undo() } }

    /// Runs `body`, in which further middlewares find this admission, and adds the fields to its response or error.
    func serve(_ body: () async throws -> Response) async throws -> Response {
        do {
            var response: Response = try await Self.$enclosing.withValue(Self.enclosing + [self]) { try await body() }
            judge(response.status)
            LimitedResponse.addFields(of: decision, to: &response.headers, status: response.status)
            if counts != nil, response.body.contentLength == nil { response.body = watched(response.body) }
            return response
        } catch var error as HTTPError {
            judge(error.status)
            LimitedResponse.addFields(of: decision, to: &error.headers, status: error.status)
            throw error
        } catch let error as any HTTPResponseError {
            judge(error.status)
            throw ErrorWithFields(underlying: error, decision: decision)
        } catch {
            // It keeps its type, since middleware further out may know how to answer it.
            judge(.internalServerError)
            throw error
        }
    }

    /// Hummingbird does not cancel a request when its visitor leaves. So a timeout has done that, and has answered.
    private func judge(_ status: HTTPResponse.Status) {
        if counts?(Task.isCancelled ? .gatewayTimeout : status) == false { undo() }
    }

    private func undo() {
        if !isUndone.exchange(true, ordering: .relaxed) { decision.undoInBackground() }
    }

    /// A stream that fails before its first chunk has given the visitor nothing.
    private func watched(_ stream: ResponseBody) -> ResponseBody {
        ResponseBody { writer in
            let progress = Progress()
            do {
                try await stream.write(
                    writer.map { chunk in
                        progress.hasBegun.store(true, ordering: .relaxed)
                        return chunk
                    })
            } catch {
                if !progress.hasBegun.load(ordering: .relaxed) { self.judge(.internalServerError) }
                throw error
            }
        }
    }

    private final class Progress: Sendable {
        let hasBegun = Atomic<Bool>(false)
    }

    private struct ErrorWithFields: HTTPResponseError {
        let underlying: any HTTPResponseError
        let decision: MillraceClient.Decision

        var status: HTTPResponse.Status { underlying.status }

        func response(from request: Request, context: some RequestContext) throws -> Response {
            var response: Response = try underlying.response(from: request, context: context)
            LimitedResponse.addFields(of: decision, to: &response.headers, status: response.status)
            return response
        }
    }
}
