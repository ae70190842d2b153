import ArgumentParser
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

extension KeyCommand {
    /// `millrace key set`.
    struct SetTerms: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract:
                "Set a key's own billing day, time zone, quota or cap, the end of its plan, its usage or credits.",
            discussion:
                """
                A key's own quota ends with its plan. Its other terms hold under any plan, and --until does not end \
                them. The value 'none' removes a term, or the end of the plan. An open window keeps its end despite a \
                new start day or time zone, unless you add --new-window.
                """)

        @OptionGroup var subject: Subject
        @OptionGroup var change: PlanChange

        @Option(help: ArgumentHelp("Such as Asia/Tokyo.", valueName: "zone"))
        var timeZone: String?

        @Option(help: "In place of all quotas of its plan, such as 50000/month or 50000/month,5000/day.")
        var quota: String?

        @Option(
            parsing: .unconditional,
            help: ArgumentHelp("The most overage in a window. It only lowers the plan's.", valueName: "tokens"))
        var cap: String?

        @Option(help: ArgumentHelp("The usage of the current window, such as 1234 or 1234/month.", valueName: "tokens"))
        var used: String?

        @Option(help: ArgumentHelp("In place of the credits that it has left.", valueName: "tokens"))
        var credits: String?

        @OptionGroup var others: OtherKeys
        @OptionGroup var id: ChangeID

        func validate() throws { _ = try actions() }

        func run() async throws {
            let actions: [KeyRequest.Action] = try actions()
            guard others.names.isEmpty else {
                return try await others.change(
                    with: subject, to: KeyTerm.json(actions), id: id, needsID: change.needsID, done: "set")
            }
            let status: KeyStatus? = try await subject.change(
                body: KeyTerm.json(actions), id: id, needsID: change.needsID, done: "set", actions: actions)
            guard let plan = subject.requestedPlan, status?.planStored != true || status?.plan != plan else { return }
            warn("the plan '\(plan.visible)' is not stored: " + SetTerms.planHint)
        }

        private static let planHint: String =
            "--plan only says which plan the key's requests name, and 'millrace key plan' stores one"

        private func actions() throws -> [KeyRequest.Action] {
            var actions: [KeyRequest.Action] = try change.actions()
            let terms: [(KeyTerm, String?)] = [
                (.timeZone, timeZone), (.quota, quota), (.cap, cap), (.used, used), (.credits, credits),
            ]
            for case (let term, let text?) in terms {
                do { actions += try term.actions(text) } catch { throw ValidationError(error.message.visible) }
            }
            guard !actions.isEmpty else {
                let hint: String = subject.requestedPlan == nil ? "" : "; " + SetTerms.planHint
                throw ValidationError(
                    "write --start-day, --time-zone, --quota, --cap, --used, --credits, --until or --new-window" + hint)
            }
            return actions
        }
    }
}
