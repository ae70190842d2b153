/// Facts about the running kernel.
package enum Kernel {
    /// The UUID that the kernel draws at each boot, perhaps followed by a line break; nil if it does not say.
    package static func bootID() -> String? {
        #if canImport(Darwin)
            var text = [UInt8](repeating: 0, count: 64)
            var length: Int = text.count
            guard sysctlbyname("kern.bootsessionuuid", &text, &length, nil, 0) == 0 else { return nil }
            return String(decoding: text.prefix { $0 != 0 }, as: UTF8.self)
        #else
            return SmallFile.text("/proc/sys/kernel/random/boot_id")
        #endif
    }
}
