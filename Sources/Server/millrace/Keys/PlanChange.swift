import ArgumentParser
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// What `millrace key plan` and `millrace key set` share: when a plan ends, and when the key's windows begin.
struct PlanChange: ParsableArguments {
    /// What happens to the key's windows when its plan ends.
    enum WindowAtEnd: EnumerableFlag {
        case thenNewWindow, thenSameWindow

        static func help(for value: WindowAtEnd) -> ArgumentHelp? {
            switch value {
            case .thenNewWindow: "Begin new windows at --until. That is the default, except at windowEnd."
            case .thenSameWindow: "Let the windows go on at --until: their usage takes from the next quota."
            }
        }
    }

    @Option(
        help: ArgumentHelp(
            "When the key's plan ends: after a duration such as 14d, at a date or time, or at windowEnd.",
            discussion: """
                A date such as 2027-02-01 begins in the key's time zone. A time needs a zone, as in \
                2027-02-01T09:30:00Z. windowEnd is the end of the window of the key's longest quota.
                """,
            valueName: "end"))
    var until: String?

    @Option(help: ArgumentHelp("The plan that follows at --until. By default, none is stored.", valueName: "plan"))
    var then: String?

    @Flag var windowAtEnd: WindowAtEnd?

    @Option(help: ArgumentHelp("The day on which its months begin: 1 to 31.", valueName: "day"))
    var startDay: String?

    @Option(help: ArgumentHelp("The month in which its years begin, on its start day: 1 to 12.", valueName: "month"))
    var startMonth: String?

    @Flag(help: "End its open windows now, and begin whole ones. Their usage stays in the export.")
    var newWindow: Bool = false

    func validate() throws { _ = try actions() }

    /// Whether the change would have another effect if it happened twice.
    var needsID: Bool { newWindow || until != nil }

    func actions() throws -> [KeyRequest.Action] {
        if then != nil || windowAtEnd != nil, until == nil || until == "none" {
            let option: String =
                then != nil ? "--then" : windowAtEnd == .thenNewWindow ? "--then-new-window" : "--then-same-window"
            throw ValidationError("\(option) needs the time of the change: add --until 14d, or --until windowEnd")
        }
        var actions: [KeyRequest.Action] = newWindow ? [.newWindow] : []
        do { if let startMonth { actions += try KeyTerm.startMonth.actions(startMonth) } } catch {
            throw ValidationError("--start-month: " + error.message.visible)
        }
        do { if let startDay { actions += try KeyTerm.startDay.actions(startDay) } } catch {
            throw ValidationError("--start-day: " + error.message.visible)
        }
        guard let until else { return actions }
        do {
            actions.append(.until(until == "none" ? nil : try TermsText.planEnd(until), then: then?.lowercased()))
        } catch { throw ValidationError("--until: " + error.message.visible) }
        if let windowAtEnd { actions.append(windowAtEnd == .thenNewWindow ? .thenNewWindow : .thenSameWindow) }
        return actions
    }
}
