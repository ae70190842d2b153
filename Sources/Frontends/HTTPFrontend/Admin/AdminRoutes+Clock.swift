import HummingbirdCore
import MillraceAdminAPI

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
}
