import TestSupport
import Testing

/// Tests with real processes. In one process they run one after the other. `.ci/system` starts several processes, and
/// lists the tests that need the whole machine.
///
/// They use the `millrace` program that `swift test` has built, or the one in the environment variable
/// `MILLRACE_BINARY`. `MILLRACE_KEEP` keeps folders and logs. Only the long tier holds nodes to the times of the
/// manual. No limit may ever be exceeded.
@Suite(.system, .serialized, .inRealTime)
enum SystemTests {}

/// The maximum time without an admission for a key during a failover. The design allows about a second, and these tests
/// more.
let generousPause: Int64 = 5_000_000_000

/// The same for what is planned, such as a node that leaves. The design allows 100 ms, which `FailoverTests` checks in
/// simulated time.
let generousPlannedPause: Int64 = 2_000_000_000
