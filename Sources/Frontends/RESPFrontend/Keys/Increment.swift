import MillraceLimiterCore

/// An `INCREX` as a request to its key's window. Only the forms that limit something are such a request.
///
/// The counter is the number of tokens that the window has used. It never goes below 0, since the window would then
/// admit more than its limit.
struct Increment {
    let window: CallerWindow
    /// The tokens to take; negative to give tokens back.
    let cost: Int64
    /// Whether the amount is so large that it takes any counter out of its bounds, and the request only looks.
    let isTooLarge: Bool

    /// The form that limits a key, for error messages.
    static let usage: String = "INCREX key UBOUND limit EX seconds ENX"

    @inline(__always)
    init(_ options: IncrementOptions) throws(CommandFault) {
        try Increment.checkThatItLimits(options)
        var flags: CallerWindow.Options = .isBounded
        if options.saturates { flags.insert(.saturates) }
        // Without an expiry, a request can only look or give back. It opens no window, so any end will do.
        var end: CallerWindow.End = .after(1_000_000_000)
        if let expiry = options.expiry {
            let time: Int64 = min(expiry.milliseconds, .max / 1_000_000) * 1_000_000
            end = expiry.isAbsolute ? .at(time) : .after(time)
            flags.insert(options.keepsExpiry ? .opensOnLook : [.opensOnLook, .extends])
        }
        do throws(LimitError) {
            window = try CallerWindow(tokens: options.upperBound ?? Quota.maximumTokens, end: end, options: flags)
        } catch {
            throw CommandFault("\(error): change UBOUND or the expiry")
        }
        cost = min(max(options.amount, -Quota.maximumTokens), Quota.maximumTokens)
        isTooLarge = cost != options.amount && !options.saturates
    }

    @inline(__always)
    private static func checkThatItLimits(_ options: IncrementOptions) throws(CommandFault) {
        let reason: StaticString
        if options.persists {
            reason = "PERSIST keeps a key for ever"
        } else if options.amount > 0, options.upperBound == nil {
            reason = "this counter has no UBOUND"
        } else if options.amount > 0, options.expiry == nil {
            reason = "this counter has no expiry"
        } else if options.lowerBound ?? 0 > 0 {
            reason = "a counter starts at 0, so LBOUND cannot be above that"
        } else {
            return
        }
        throw CommandFault("Millrace limits rates and stores no data, and \(reason); write \(usage)")
    }
}
