import HummingbirdCore
import MillraceAdminAPI
import MillraceRuleFiles

/// The routes for the cluster's clock.
extension AdminRoutes {
    /// Answers `GET /v1/clock`.
    func clock() async throws(Problem) -> Response {
        do { return AdminRoutes.ok(encoding: try await control.clock()) } catch { throw AdminRoutes.problem(error) }
    }

    /// Answers `POST /v1/clock/sync`.
    func syncClock() async throws(Problem) -> Response {
        do { return AdminRoutes.ok(encoding: try await control.syncClock()) } catch {
            throw AdminRoutes.problem(error, shownBy: Route.clock.rawValue)
        }
    }

    /// Answers `POST /v1/clock/skip`.
    func skipClock(_ query: [(name: String, value: String)]) async throws(Problem) -> Response {
        if let other = query.first(where: { $0.name != "to" }) {
            throw AdminRoutes.unknownParameter(other.name, possible: "'to'")
        }
        guard let time = query.last.flatMap({ TimeText.parse($0.value) }) else {
            throw .malformed("the parameter 'to' is missing, or is no time", remedy: "use \(TimeText.shape)")
        }
        do { return AdminRoutes.ok(encoding: try await control.skipClock(toward: time)) } catch {
            throw AdminRoutes.problem(error)
        }
    }
}
