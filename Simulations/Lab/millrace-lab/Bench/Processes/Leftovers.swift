import Foundation
import MillraceServer
import Synchronization

/// The processes and files of all measurements. None outlasts this program, even if it is interrupted.
enum Leftovers {
    private static let processes: Mutex<[Process]> = Mutex([])
    private static let root: URL = FileManager.default.temporaryDirectory.appending(
        path: "millrace-bench-\(UUID().uuidString)")

    /// The first use starts the watching.
    private static let signals: Mutex<[any DispatchSourceSignal]> = {
        atexit { Leftovers.processes.withLock { Leftovers.remove($0) } }
        return Mutex(
            [SIGINT, SIGTERM].map { number in
                let source: any DispatchSourceSignal = DispatchSource.makeSignalSource(signal: number)
                source.setEventHandler { Leftovers.interrupt(by: number) }
                source.activate()
                return source
            })
    }()

    /// A new, empty folder.
    static func folder() throws -> URL {
        let folder: URL = root.appending(path: UUID().uuidString)
        try watching { _ in try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true) }
        return folder
    }

    /// Starts a process.
    static func start(_ process: Process) throws {
        let path: String = process.executableURL?.path ?? ""
        guard FileManager.default.isExecutableFile(atPath: path) else {
            throw StartFailure(.failed, "there is no program at '\(path)'")
        }
        try watching { processes in
            do { try process.run() } catch { throw StartFailure(.failed, "cannot start '\(path)': \(error)") }
            processes = processes.filter(\.isRunning) + [process]
        }
    }

    private static func watching(_ body: (inout [Process]) throws -> Void) rethrows {
        signals.withLock { _ in }
        try processes.withLock { try body(&$0) }
    }

    /// It keeps the lock, so the measurement can neither start anything nor exit meanwhile.
    private static func interrupt(by signal: Int32) {
        processes.withLock { processes in
            // The measurement is about to fail, and its errors would only confuse.
            let nowhere: Int32 = open("/dev/null", O_WRONLY)
            for descriptor in [STDOUT_FILENO, STDERR_FILENO] { dup2(nowhere, descriptor) }
            remove(processes)
            _exit(128 + signal)
        }
    }

    private static func remove(_ processes: [Process]) {
        for process in processes where process.isRunning { kill(process.processIdentifier, SIGKILL) }
        // A server may still write, and a measurement may be removing its own folder.
        for _ in 0..<100 where FileManager.default.fileExists(atPath: root.path) {
            do { try FileManager.default.removeItem(at: root) } catch { usleep(10_000) }
        }
    }
}
