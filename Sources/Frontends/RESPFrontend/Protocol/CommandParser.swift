/// Parses the commands that a client sends: arrays of bulk strings, and lines of text ("inline commands").
///
/// Parsing an array copies and allocates nothing: the arguments are ranges of the caller's bytes. Input may arrive in
/// pieces. While the result is ``Outcome/incomplete``, call again with the same bytes and more appended; the parser
/// continues where it stopped. Malformed input leads to an error, and never to a trap or to memory beyond the limits.
public struct CommandParser: ~Copyable {
    /// The result of ``next(_:)``.
    public enum Outcome: Equatable, Sendable {
        /// A whole command of this many bytes. Ignore it if it has no arguments.
        case command(length: Int)
        /// More bytes are needed.
        case incomplete
        /// The input is malformed. Nothing after it can be parsed, unless the command can be skipped.
        case failed(ProtocolError)
    }

    /// The position of an argument in the input.
    @usableFromInline
    struct Place: BitwiseCopyable, Sendable {
        @usableFromInline var offset: UInt32
        @usableFromInline var length: UInt32

        init(offset: Int, length: Int) {
            (self.offset, self.length) = (UInt32(truncatingIfNeeded: offset), UInt32(truncatingIfNeeded: length))
        }
    }

    /// The maximum number of arguments, including the name: enough for a `DEL` of 1,024 keys.
    public static let maximumArguments: Int = 1_025
    /// A connection has room for this many until it needs more.
    private static let usualArguments: Int = 64

    public var limits: ParserLimits

    /// The number of arguments of the last command, including its name.
    public internal(set) var argumentCount = 0

    /// The arguments' places; room for ``capacity``. An `InlineArray` would make the parser so large that every
    /// borrowing call copies it.
    @usableFromInline var places: UnsafeMutablePointer<Place>
    private var capacity: Int = CommandParser.usualArguments
    /// The number of arguments that are still missing from the current array; -1 outside of an array.
    private var missing = -1
    /// The number of arguments that are still to come of a command that is skipped.
    private var unwanted: Int = 0
    /// The number of bytes of the current command that have been parsed.
    var position = 0
    /// The arguments of an inline command without quotes and escapes. Allocated when the first one arrives.
    @usableFromInline var inlineArguments: UnsafeMutableRawBufferPointer?
    /// Whether the last command was an inline one.
    @usableFromInline var isInline = false

    public init(limits: ParserLimits = .standard) {
        self.limits = limits
        places = .allocate(capacity: CommandParser.usualArguments)
    }

    deinit {
        places.deallocate()
        inlineArguments?.deallocate()
    }

    /// An argument of the last command. `bytes` must be the input in which it was found. The result is valid until the
    /// next call of ``next(_:)``, and no longer than `bytes`.
    @inlinable @inline(__always)
    public func argument(_ index: Int, in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        precondition(index >= 0 && index < argumentCount, "argument \(index) of \(argumentCount)")
        let place = places[index]
        let source = isInline ? UnsafeRawBufferPointer(inlineArguments!) : bytes
        let (start, length) = (Int(place.offset), Int(place.length))
        precondition(start &+ length <= source.count, "these are not the bytes in which the command was found")
        return UnsafeRawBufferPointer(start: source.baseAddress.map { $0 + start }, count: length)
    }

    /// Parses the command at the beginning of `bytes`.
    public mutating func next(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        guard let start = bytes.baseAddress, bytes.count > 0 else { return .incomplete }
        let base = start.assumingMemoryBound(to: UInt8.self)
        let count = bytes.count
        if missing < 0 {
            if unwanted > 0 { return skipArgument(base, count) }
            guard base[0] == UInt8(ascii: "*") else { return nextInline(bytes) }
            switch CommandParser.length(base, at: 1, count: count) {
            case .found(let value, let end):
                guard value <= limits.arguments else {
                    return .failed(tooMany(or: .arrayTooLong(maximum: limits.arguments)))
                }
                isInline = false
                argumentCount = 0
                if value > capacity { grow() }
                missing = max(0, value)
                position = end
            case .incomplete: return .incomplete
            case .invalid: return .failed(.invalidArrayLength)
            }
        }
        return nextArguments(base, count)
    }

    @inline(__always)
    private mutating func nextArguments(_ base: UnsafePointer<UInt8>, _ count: Int) -> Outcome {
        var at = position
        // A store to `places` might change any property, so the compiler would read them again for each argument.
        let (places, limits): (UnsafeMutablePointer<Place>, ParserLimits) = (self.places, self.limits)
        let wanted: Int = argumentCount &+ missing
        var found: Int = argumentCount
        defer { argumentCount = found }
        arguments: while found < wanted {
            guard at < count else { break }
            guard base[at] == UInt8(ascii: "$") else { return .failed(.unexpectedByte(base[at])) }
            switch CommandParser.length(base, at: at &+ 1, count: count) {
            case .found(let length, let start):
                guard length >= 0 else { return .failed(.invalidBulkLength) }
                guard length <= limits.bulk else { return .failed(tooMany(or: .bulkTooLong(maximum: limits.bulk))) }
                let end = start &+ length
                guard end &+ 2 <= limits.command else {
                    return .failed(tooMany(or: .commandTooLong(maximum: limits.command)))
                }
                guard end &+ 2 <= count else { break arguments }
                guard base[end] == UInt8(ascii: "\r"), base[end &+ 1] == UInt8(ascii: "\n") else {
                    return .failed(.bulkNotTerminated)
                }
                places[found] = Place(offset: start, length: length)
                found &+= 1
                at = end &+ 2
            case .incomplete: break arguments
            case .invalid: return .failed(.invalidBulkLength)
            }
        }
        guard found == wanted else {
            (position, missing) = (at, wanted &- found)
            return .incomplete
        }
        (position, missing) = (0, -1)
        return .command(length: at)
    }

    /// Skips the command at the beginning of `bytes`, if its only fault is its size. Returns the number of bytes to
    /// drop now. ``next(_:)`` then reports each of its arguments as an empty command, so that none must be kept.
    mutating func skip(_ bytes: UnsafeRawBufferPointer, after error: ProtocolError) -> Int? {
        guard error == .arrayTooLong(maximum: limits.arguments) || error == .commandTooLong(maximum: limits.command),
            let base = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self),
            case .found(let arguments, let end) = CommandParser.length(base, at: 1, count: bytes.count)
        else { return nil }
        (unwanted, position, missing) = (arguments, 0, -1)
        return end
    }

    @inline(never)
    private mutating func skipArgument(_ base: UnsafePointer<UInt8>, _ count: Int) -> Outcome {
        (argumentCount, missing) = (0, 1)
        let outcome: Outcome = nextArguments(base, count)
        (argumentCount, missing) = (0, -1)
        if case .command = outcome { unwanted -= 1 }
        return outcome
    }

    /// Adds an argument. The caller has checked the limit.
    @inline(__always)
    mutating func appendArgument(offset: Int, length: Int) {
        if argumentCount == capacity { grow() }
        places[argumentCount] = Place(offset: offset, length: length)
        argumentCount &+= 1
    }

    @inline(never)
    private mutating func grow() {
        let larger: UnsafeMutablePointer<Place> = .allocate(capacity: CommandParser.maximumArguments)
        larger.moveInitialize(from: places, count: argumentCount)
        places.deallocate()
        (places, capacity) = (larger, CommandParser.maximumArguments)
    }

    private func tooMany(or error: ProtocolError) -> ProtocolError {
        limits.isBeforeAuthentication ? .notBeforeAuthentication : error
    }

    private enum Length {
        case found(Int, end: Int)
        case incomplete
        case invalid
    }

    /// Parses a decimal number that ends with CR LF. A number with more than nine digits exceeds all limits.
    @inline(__always)
    private static func length(_ base: UnsafePointer<UInt8>, at start: Int, count: Int) -> Length {
        // Nearly all lengths have one digit or two.
        if start &+ 4 <= count {
            let word = UInt32(littleEndian: UnsafeRawPointer(base + start).loadUnaligned(as: UInt32.self))
            let (first, second) = (Int(base[start] &- UInt8(ascii: "0")), Int(base[start &+ 1] &- UInt8(ascii: "0")))
            let lineEnd: UInt32 = 0x0A0D
            if first <= 9, word >> 8 & 0xFFFF == lineEnd { return .found(first, end: start &+ 3) }
            if first <= 9, second <= 9, word >> 16 == lineEnd { return .found(first &* 10 &+ second, end: start &+ 4) }
        }
        var at = start
        guard at < count else { return .incomplete }
        let isNegative = base[at] == UInt8(ascii: "-")
        if isNegative { at &+= 1 }
        let firstDigit = at
        var value = 0
        while true {
            guard at < count else { return .incomplete }
            let digit = base[at] &- UInt8(ascii: "0")
            guard digit <= 9 else { break }
            guard at &- firstDigit < 9 else { return .invalid }
            value = value &* 10 &+ Int(digit)
            at &+= 1
        }
        guard at > firstDigit, base[at] == UInt8(ascii: "\r") else { return .invalid }
        guard at &+ 1 < count else { return .incomplete }
        guard base[at &+ 1] == UInt8(ascii: "\n") else { return .invalid }
        return .found(isNegative ? 0 &- value : value, end: at &+ 2)
    }
}
