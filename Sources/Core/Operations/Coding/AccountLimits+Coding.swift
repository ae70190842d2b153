package import MillraceBasics
package import MillraceLimiterCore

extension ByteWriter {
    package mutating func write(_ limits: AccountLimits) {
        switch limits {
        case .rule(let rule, let plan):
            write(UInt8(plan == .none ? 0 : 1))
            write(rule)
            if plan != .none { write(plan.rawValue) }
        case .rateOfPlan(let rule, let plan):
            write(UInt8(7))
            write(rule)
            write(plan.rawValue)
        case .ownRate(let rule, let terms):
            write(UInt8(8))
            write(rule)
            write(terms)
        case .window(let window): write(window)
        case .windowInRule(let rule, let window):
            write(UInt8(6))
            write(rule)
            write(window)
        }
    }

    private mutating func write(_ window: CallerWindow) {
        let (kind, value): (UInt8, Int64) =
            switch window.end {
            case .after(let length): (2, length)
            case .aligned(let length): (3, length)
            case .calendar(let unit): (4, Int64(unit.rawValue))
            case .at(let time): (5, time)
            }
        write(kind)
        write(varying: value)
        write(varying: window.tokens)
        write(window.options.rawValue)
    }
}

extension ByteReader {
    package mutating func readAccountLimits() throws(DecodingFailure) -> AccountLimits {
        switch try read(UInt8.self) {
        case 0: return .rule(try read(), plan: .none)
        case 1: return .rule(try read(), plan: PlanID(rawValue: try read(UInt64.self, otherThan: 0)))
        case 6:
            let (rule, window): (UInt64, CallerWindow) = (try read(), try readWindow(kind: try read()))
            guard CallerWindow.endsInRules.contains(window.end) else {
                throw DecodingFailure("a window that cannot replace a rule's limits")
            }
            return .windowInRule(rule, window)
        case 7: return .rateOfPlan(try read(), plan: PlanID(rawValue: try read()))
        case 8: return .ownRate(try read(), try readTerms())
        case let kind: return .window(try readWindow(kind: kind))
        }
    }

    private mutating func readWindow(kind: UInt8) throws(DecodingFailure) -> CallerWindow {
        let end: CallerWindow.End
        switch kind {
        case 2: end = .after(try readVarying())
        case 3: end = .aligned(try readVarying())
        case 4:
            guard let unit = try readUnit() else { throw DecodingFailure("a window without a unit") }
            end = .calendar(unit)
        case 5: end = .at(try readVarying())
        default: throw DecodingFailure("unknown limits \(kind) of an account")
        }
        let (tokens, options) = (try readVarying(), CallerWindow.Options(rawValue: try read()))
        do { return try CallerWindow(tokens: tokens, end: end, options: options) } catch {
            throw DecodingFailure("\(error)")
        }
    }

    package mutating func readUnit() throws(DecodingFailure) -> CalendarUnit? {
        let number: UInt8 = try read()
        guard number == 0 || CalendarUnit(rawValue: number) != nil else { throw DecodingFailure("an unknown unit") }
        return CalendarUnit(rawValue: number)
    }
}
