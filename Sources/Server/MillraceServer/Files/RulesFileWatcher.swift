import Logging
import MillraceClusterState
import MillraceDescriptors
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceRuleFiles
import Synchronization

/// Reads the files of `--rules` when they change, and does what ``RulesFileState`` says.
struct RulesFileWatcher: FileWatcher {
    private let node: Node
    private let paths: [String]
    /// A pipe can be read only once.
    private let hasPipe: Bool
    private let logger: Logger
    private var state: RulesFileState
    /// The last valid contents.
    private var rules: RuleSet
    /// Why the files cannot be used now.
    private var fault: RuleFileError?
    /// The files at the last look, and when they were last read.
    private var seen: FileStamps?
    private var read: FileStamps?
    /// What was in force at the last comparison; nil if the files have changed since.
    private var compared: RulesInForce?
    private var differences: [String] = []
    private var hasSaidThatItWaits: Bool = false
    /// What the other nodes were last told.
    private var isShownAsRefused: Bool = false
    private let mark: RulesFileMark
    /// The checksum that the mark has, and that of the last valid files.
    private var marked: UInt64?
    private var checksum: UInt64

    static let interval: Duration = .milliseconds(500)
    /// The author of these changes in the history.
    private static let author: String = "--rules"
    /// The maximum number of differences or names in a line of the log.
    private static let maximumListed: Int = 8

    init(node: Node, rules: RuleSet) {
        self.node = node
        self.rules = rules
        paths = node.options.rulesPaths
        hasPipe = paths.contains(where: TextFile.isPipe)
        var logger: Logger = node.logger
        logger[metadataKey: "file"] = "\(paths.joined(separator: ","))"
        self.logger = logger
        mark = RulesFileMark(folder: node.options.dataFolder)
        (marked, checksum) = (mark.read(), RulesFileMark.checksum(of: rules))
        state = RulesFileState(watches: node.options.watchesRules, wereEdited: marked ?? checksum != checksum)
        for warning in rules.warnings { logger.warning("\(warning)") }
    }

    mutating func look(isAsked: Bool) async {
        guard await node.driver.firstReady.wait() else { return }
        await readIfChanged(isAsked: isAsked)
        if isAsked { state.asked() }
        if fault == nil { await compare() }
        if isAsked, fault == nil, state.isSettled, !differences.isEmpty {
            logger.warning(
                "the rules were changed after the rules file, and stay as they are: 'millrace rules apply' applies it",
                metadata: ["differences": "\(Self.list(differences))"])
        }
        node.rulesFileIsInForce.withLock { $0 = fault == nil && differences.isEmpty }
        if case let isRefused = fault != nil || state.isRefused, isRefused != isShownAsRefused {
            isShownAsRefused = isRefused
            node.driver.announce { $0.rulesFileChanged(isRefused: isRefused) }
        }
        // A node without a mark takes its first files for old ones, so that it notices the next edit.
        if state.isSettled || marked == nil && !state.needsCluster && !state.isRefused { await renewMark() }
        // A change may have to wait for the end of an upgrade, and the upgrade for this node. So the node does not wait
        // for a change if the cluster has rules.
        if fault != nil || !state.needsCluster || compared?.isEmpty == false { node.rulesAreKnown.reach() }
    }

    // MARK: The files

    private mutating func readIfChanged(isAsked: Bool) async {
        guard !hasPipe, let stamps: FileStamps = await blocking({ [paths] in FileStamps(paths) }) else { return }
        defer { seen = stamps }
        // Half of a file may be valid, too. So it is read only when it has stayed the same for one interval.
        guard isAsked || stamps != read && stamps == seen, let result = await load() else { return }
        read = stamps
        switch result {
        case .failure(let error):
            if isAsked || error != fault {
                logger.error("the rules file is not valid: the rules stay as they are", metadata: ["why": "\(error)"])
            }
            fault = error
        case .success(let new):
            (fault, checksum) = (nil, RulesFileMark.checksum(of: new))
            guard new.parts != rules.parts else { return }
            for warning in new.warnings { logger.warning("\(warning)") }
            (rules, compared) = (new, nil)
            state.edited()
        }
    }

    private func load() async -> Result<RuleSet, RuleFileError>? {
        await blocking { [paths] in Result { () throws(RuleFileError) in try RuleSet(loading: paths) } }
    }

    private mutating func renewMark() async {
        guard marked != checksum else { return }
        marked = checksum
        guard case .failure(let error)? = await blocking({ [mark, checksum] in Result { try mark.write(checksum) } })
        else { return }
        logger.warning(
            "cannot note which rules file was applied, so the next start may misjudge it: check the data folder",
            metadata: ["why": "\(error)"])
    }

    // MARK: The cluster

    private mutating func compare() async {
        let isNews: Bool = state.needsCluster
        if isNews, await !node.catchUp() { return sayThatItWaits("the node cannot reach the cluster's log") }
        guard let inForce: RulesInForce = try? await node.driver.withRuntime({ runtime, _ in RulesInForce(runtime) })
        else { return }
        if inForce != compared { differences = inForce.differences(to: rules) }
        compared = inForce
        switch state.compared(differs: !differences.isEmpty, clusterHasRules: !inForce.isEmpty) {
        case .none: break
        case .apply: await apply()
        case .warn:
            logger.warning(
                """
                the rules file differs from the rules in force, and was not applied: send SIGHUP, run \
                'millrace rules apply -f \(paths.joined(separator: " -f "))', or start with --watch-rules
                """, metadata: ["differences": "\(Self.list(differences))"])
        }
        guard isNews, !state.needsCluster else { return }
        hasSaidThatItWaits = false
        await warnOfRemovedRules()
    }

    private mutating func apply() async {
        do {
            let changes: [RuleChange] = try await node.changes(applying: rules.parts)
            // A file deletes only the limits of Envoy's domains, which no caller names. And it cannot say --force.
            let index: UInt64 = try await node.ruleChanger.changeKeepingData(changes, by: Self.author)
            logger.info("rules file applied", metadata: ["index": "\(index)", "changes": "\(Self.list(differences))"])
            (differences, compared) = ([], nil)
            state.answered(isApplied: true)
        } catch {
            if error.code == .refused { takeRefusal(error) } else { sayThatItWaits(error.message) }
        }
    }

    private mutating func takeRefusal(_ error: ControlError) {
        guard node.rulesAreKnown.isReached || compared?.isEmpty != true else {
            // The node would have no rule to decide by, so this ends its start, like a file that is not valid.
            node.refusalOfFirstRules.withLock { $0 = error.message }
            return node.rulesAreKnown.abandon()
        }
        var metadata: Logger.Metadata = ["why": "\(error.message)"]
        if !error.losses.isEmpty {
            // A log keeps no names of keys, since an erasure would not reach them.
            let command: String = "millrace rules apply -f \(paths.joined(separator: " -f "))"
            metadata["remedy"] = "'\(command) --dry-run' names keys, and '\(command) --force' accepts the loss"
        }
        logger.error("the cluster refuses the rules file: the rules stay as they are", metadata: metadata)
        state.answered(isApplied: false)
    }

    private mutating func sayThatItWaits(_ why: String) {
        guard !hasSaidThatItWaits, !Task.isCancelled else { return }
        hasSaidThatItWaits = true
        logger.warning("the rules file has to wait; will keep trying", metadata: ["why": "\(why)"])
    }

    /// Applying a file removes no rule, since other files and callers may have rules, too.
    private func warnOfRemovedRules() async {
        var accounted: Set<String> = Set(rules.rules.map(\.name))
        // The history begins with the newest change.
        let left: [String] = await node.ruleChanges().filter { change in
            accounted.insert(change.name).inserted && change.after != nil && change.origin.author == Self.author
        }.map(\.name)
        guard !left.isEmpty else { return }
        logger.warning(
            "rules that are no longer in the rules file stay in force: remove them with 'millrace rules delete'",
            metadata: ["rules": "\(Self.list(left.sorted()))"])
    }

    private static func list(_ items: [String]) -> String {
        let shown: [String] = items.prefix(maximumListed).map { String($0.drop(while: \.isWhitespace).prefix(200)) }
        return (shown + (items.count > shown.count ? ["and \(items.count - shown.count) more"] : []))
            .joined(separator: "; ")
    }
}

/// The rules and domains of the cluster, as far as a node knows them.
private struct RulesInForce: Equatable, Sendable {
    var rules: [VersionedRule]
    var domains: [Domain]

    init(_ runtime: borrowing NodeRuntime<SharedAllowances>) {
        rules = runtime.store.directory?.rules ?? []
        domains = runtime.domains
    }

    var isEmpty: Bool { rules.isEmpty && domains.isEmpty }

    func differences(to files: RuleSet) -> [String] {
        RuleDifference(from: rules.map(\.rule), domains: domains.map(DomainOutline.init), to: files).lines
    }
}
