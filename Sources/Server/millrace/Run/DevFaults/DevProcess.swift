import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer

/// The process of one node of `millrace dev`, which can be killed, frozen and started again.
///
/// Nothing of it outlives `millrace dev`, even if that is killed. A running node ends when its standard input does. A
/// frozen one cannot notice that, so a shell waits for the same event and wakes it.
struct DevProcess {
    enum State: Sendable {
        case running, frozen, down
    }

    /// A process whose standard input ends when this process does.
    private struct Child {
        let process = Process()
        private let input = Pipe()

        init(_ program: URL, _ arguments: [String]) throws(StartFailure) {
            process.executableURL = program
            process.arguments = arguments
            process.standardInput = input
            process.standardOutput = FileHandle.nullDevice
            do { try process.run() } catch {
                throw StartFailure(.failed, "cannot start '\(program.path)': \(error.localizedDescription)")
            }
        }

        func send(_ signal: CInt) { if process.isRunning { kill(process.processIdentifier, signal) } }

        /// Sends `SIGKILL` or `SIGSTOP`, and blocks until all threads have obeyed.
        func halt(with signal: CInt) {
            guard process.isRunning else { return }
            send(signal)
            // Foundation reaps the process, so this only looks.
            let events: CInt = WEXITED | WNOWAIT | (signal == SIGSTOP ? WSTOPPED : 0)
            var info = siginfo_t()
            while waitid(P_PID, id_t(process.processIdentifier), &info, events) != 0, errno == EINTR {}
        }

        func end() {
            halt(with: SIGKILL)
            try? input.fileHandleForWriting.close()
        }
    }

    private enum Life {
        case down
        case running(Child)
        case frozen(Child, waker: Child)
    }

    let node: Int
    private let clusterFile: String
    private let board: FaultBoard
    private var life: Life = .down

    init(node: Int, clusterFile: String, board: FaultBoard) {
        self.node = node
        self.clusterFile = clusterFile
        self.board = board
    }

    /// The exit code, or the signal's number, if the process has ended although it was not told to.
    var unexpectedEnd: CInt? {
        guard case .running(let child) = life, !child.process.isRunning else { return nil }
        return child.process.terminationStatus
    }

    var isStarting: Bool { if case .down = life { false } else { !board[isReady: node] } }

    /// The state is in force on return.
    mutating func change(to state: State) throws(StartFailure) {
        switch (life, state) {
        case (.running, .running), (.frozen, .frozen): break
        case (_, .down): end()
        case (.down, _):
            board[isReady: node] = false

            life = .running(try Child(ownProgram, [DevNode._commandName, clusterFile, "\(node)"]))
            try change(to: state)
        case (.running(let child), .frozen):
            let script: String = "read line; kill -CONT \(child.process.processIdentifier) 2>/dev/null"
            life = .frozen(child, waker: try Child(URL(filePath: "/bin/sh"), ["-c", script]))
            child.halt(with: SIGSTOP)
        case (.frozen(let child, let waker), .running):
            child.send(SIGCONT)
            waker.end()
            life = .running(child)
        }
    }

    /// Kills the process.
    mutating func end() {
        switch life {
        case .down: break
        case .running(let child): child.end()
        case .frozen(let child, let waker):
            child.end()
            waker.end()
        }
        life = .down
    }

    /// Lets the node read its files again. A starting process would not survive the signal, and reads them anyway.
    func reload() {
        if case .running(let child) = life, !isStarting { child.send(SIGHUP) }
    }
}
