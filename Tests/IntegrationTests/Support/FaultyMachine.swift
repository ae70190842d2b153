import Foundation

/// Gives one node a wall clock that can jump and a disk that can be slow, by a library that is loaded before libc.
struct FaultyMachine {
    /// Starts `millrace` on this machine.
    let program: String
    private let folder: TemporaryFolder

    init() throws {
        let folder = try TemporaryFolder()
        let source = """
            #include <sys/syscall.h>
            #include <time.h>
            #include <unistd.h>

            int clock_gettime(clockid_t clock, struct timespec *time) {
                int result = syscall(SYS_clock_gettime, clock, time);
                if (clock == CLOCK_REALTIME && access("\(folder.file("jump"))", F_OK) == 0) time->tv_sec -= 2;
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

    /// Sets the wall clock back by two seconds.
    func setClockBack() throws { _ = try folder.write("jump", "") }

    /// The next sync takes 0.8 seconds.
    func delayNextSync() throws { _ = try folder.write("slow", "") }
}
