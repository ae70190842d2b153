/// The error for a command that is wrong, without its code.
struct CommandFault: Error, Equatable {
    let text: String

    init(_ text: String) { self.text = text }

    static let noCache = CommandFault(
        "Millrace is no cache, and stores only integers: keep the application's cache where it is, and give the "
            + "limiter its own store, as with RATELIMIT_USE_CACHE, Rack::Attack.cache.store or cache.limiter "
            + "(docs/guides/libraries.md)")
}
