// Other modules import this one in place of the C library. They call the functions that are the same on Linux and
// macOS directly, and this module has what differs. `.ci/darwin` type-checks it against Apple's headers.

#if canImport(Darwin)
    @_exported public import Darwin
#elseif canImport(Musl)
    @_exported public import Musl
#else
    @_exported public import Glibc
#endif
