import Foundation
import MillraceServer

/// Counts the allocations of other processes, with a library that they load before the C library.
struct AllocationCounter {
    private let library: URL
    /// All processes add to the number in this file.
    private let file: URL

    private static let source: String = """
        #include <fcntl.h>
        #include <stdlib.h>
        #include <sys/mman.h>
        void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t), *__libc_realloc(void *, size_t);
        void *__libc_memalign(size_t, size_t);
        static _Atomic long early, *count = &early;
        __attribute__((constructor)) static void start(void) {
            count = mmap(0, 8, PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("ALLOCATIONS"), O_RDWR), 0);
        }
        void *malloc(size_t size) { ++*count; return __libc_malloc(size); }
        void *calloc(size_t n, size_t size) { ++*count; return __libc_calloc(n, size); }
        void *realloc(void *old, size_t size) { ++*count; return __libc_realloc(old, size); }
        void *aligned_alloc(size_t by, size_t size) { ++*count; return __libc_memalign(by, size); }
        int posix_memalign(void **new, size_t by, size_t size) { return (*new = aligned_alloc(by, size)) ? 0 : 12; }
        """

    /// Compiles the library.
    init(in folder: URL) throws {
        (library, file) = (folder.appending(path: "allocations.so"), folder.appending(path: "allocations"))
        let text: URL = folder.appending(path: "allocations.c")
        try AllocationCounter.source.write(to: text, atomically: false, encoding: .utf8)
        try Data(count: 8).write(to: file)
        let errors: String? = try InstalledProgram("clang")?.output([
            "-O", "-shared", "-fPIC", text.path, "-o", library.path,
        ])
        guard FileManager.default.fileExists(atPath: library.path) else {
            throw StartFailure(
                .failed, "counting allocations needs glibc, and Swift's clang on the PATH. \(errors ?? "")")
        }
    }

    /// The variables that make a process count.
    var environment: [String: String] { ["LD_PRELOAD": library.path, "ALLOCATIONS": file.path] }

    func read() throws -> Int { try Data(contentsOf: file).withUnsafeBytes { $0.loadUnaligned(as: Int.self) } }
}
