public import ArgumentParser
import Foundation
public import MillraceServer

/// Prints the failure on standard error. Throw the result to end the process with the right code.
public func fail(_ failure: StartFailure) -> ExitCode {
    FileHandle.standardError.write(Data("millrace: \(failure.description)\n".utf8))
    return ExitCode(failure.code.exitCode)
}

/// Runs `body`. If it throws a ``StartFailure``, the process ends with its exit code.
public func withExitCodes<Result>(_ body: () async throws -> Result) async throws -> Result {
    do { return try await body() } catch let failure as StartFailure { throw fail(failure) }
}
