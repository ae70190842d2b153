import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// What signals do to a process with nodes: SIGTERM and SIGINT stop it, and SIGHUP reloads files.
struct ProcessSignals {
    private let hangUps: UnixSignalsSequence
    /// Whether the output is a terminal, and the process should not outlive it.
    private let endsWithTerminal: Bool

    /// From here on, SIGHUP does not end the process.
    init(endsWithTerminal: Bool) async {
        hangUps = await UnixSignalsSequence(trapping: .sighup)
        self.endsWithTerminal = endsWithTerminal && isatty(STDOUT_FILENO) == 1
    }

    /// Runs `service` until a signal or a failure ends it.
    func run(_ service: any Service, reload: @escaping @Sendable () async -> Void) async throws {
        // Operators do not need the service group's own log messages.
        var quiet = Logger(label: "millrace")
        quiet.logLevel = max(quiet.logLevel, .error)
        try await ServiceGroup(
            services: [Reloads(signals: self, reload: reload), service], gracefulShutdownSignals: [.sigterm, .sigint],
            logger: quiet
        ).run()
    }

    private struct Reloads: Service {
        let signals: ProcessSignals
        let reload: @Sendable () async -> Void

        func run() async throws {
            await cancelWhenGracefulShutdown {
                for await _ in signals.hangUps {
                    if signals.endsWithTerminal, isatty(STDOUT_FILENO) == 0 {
                        kill(getpid(), SIGTERM)
                    } else {
                        await reload()
                    }
                }
            }
        }
    }
}
