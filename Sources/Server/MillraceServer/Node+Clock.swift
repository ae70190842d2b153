public import MillraceAdminAPI
public import MillraceHTTPFrontend
import MillraceNodeRuntime

/// What an operator does with the cluster's clock.
extension Node {
    public func clock() async throws(ControlError) -> ClockStatus {
        let failure = ControlError(.unavailable, "a majority of the nodes did not answer in time")
        return try await clock(after: await driver.readClock(), ifUnknown: failure)
    }

    public func syncClock() async throws(ControlError) -> ClockStatus {
        let failure = ControlError(.timeout, "the change was not confirmed in time, so the clock may have been set")
        return try await clock(after: await driver.setClock(), ifUnknown: failure)
    }

    public func skipClock(toward time: Int64) async throws(ControlError) -> ClockStatus {
        guard options.wallClock.canSkip else {
            throw ControlError(.refused, "only a cluster that was started with 'millrace dev --date' can skip time")
        }
        // The cluster would take a longer step for the leap of a broken clock, and not follow it.
        let day: Int64 = 86_400_000_000_000
        options.wallClock.skip(to: min(max(0, time), try await clock().timeMs * 1_000_000 + day))
        // The step is deliberate, so past usage expires with it.
        return try await syncClock()
    }

    private func clock(after result: Completion.Result, ifUnknown failure: ControlError) async throws(ControlError)
        -> ClockStatus
    {
        switch result {
        case .applied: break
        case .refused(let why), .notProposed(let why): throw ControlError(.unavailable, why)
        case .unknown: throw failure
        }
        let clock: (Int64, Int64)? = try? await driver.withRuntime { runtime, _ in
            (runtime.clockTime, runtime.clockOffset)
        }
        guard let (time, offset) = clock else { throw failure }
        return ClockStatus(
            timeMs: time / 1_000_000, offsetMs: offset / 1_000_000, node: Int(options.node),
            nodeWallTimeMs: options.wallClock.now / 1_000_000)
    }
}
