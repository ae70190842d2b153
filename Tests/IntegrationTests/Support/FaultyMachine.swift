import Foundation

/// Gives one node a wall clock that can jump and a disk that can be slow, by a library that is loaded before libc.
struct FaultyMachine {
    /// Starts `millrace` on this machine.
    let program: String
    private let folder: TemporaryFolder

    init() throws {
        let folder = try TemporaryFolder()
        let source = """
            #include <stdlib.h>
            #include <sys/syscall.h>
            #include <time.h>
            #include <unistd.h>

            int clock_gettime(clockid_t clock, struct timespec *time) {
                int result = syscall(SYS_clock_gettime, clock, time);
                char seconds[24] = {0};
                if (clock == CLOCK_REALTIME && readlink("\(folder.file("jump"))", seconds, 23) > 0) {
                    time->tv_sec += atol(seconds);
                }
                return result;
            }

            int fdatasync(int file) {
                if (unlink("\(folder.file("slow"))") == 0) usleep(800000);
                return syscall(SYS_fdatasync, file);
            }
            """
        let library = folder.file("faults.so")
        let built = try Binary.run(
            program: "/usr/bin/env", ["clang", "-shared", "-fPIC", "-o", library, try folder.write("faults.c", source)])
        guard built.code == 0 else { throw HarnessError("clang: \(built.errors)") }
        self.folder = folder
        program = try folder.write(
            "millrace", "#!/bin/sh\nLD_PRELOAD='\(library)' exec '\(try Binary.path())' \"$@\"\n")
        try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: program)
    }

    /// Sets the wall clock. A negative number sets it back. The number is the target of a link, which changes at once.
    func setClock(aheadBy seconds: Int) throws {
        try FileManager.default.createSymbolicLink(atPath: folder.file("next"), withDestinationPath: "\(seconds)")
        guard rename(folder.file("next"), folder.file("jump")) == 0 else { throw HarnessError("the clock was not set") }
    }

    /// The next sync takes 0.8 seconds.
    func delayNextSync() throws { _ = try folder.write("slow", "") }
}
