import MillraceDescriptors
import MillraceLimiterCore

/// Collects the parts of a ``RuleSet`` from files, and the problems of all of them.
struct RuleSetReader {
    /// The maximum size of all files together, in bytes. Most of a manifest is not limits.
    static let maximumBytes: Int = 64 << 20

    private var set = RuleSet()
    private var error: RuleFileError?
    private var omittedWarnings: Int = 0
    private var bytes: Int = 0
    /// All files share one limit for what aliases stand for.
    private var aliasBytes: Int = 0
    private var manifests: Int = 0
    /// Where each domain and each rule was found, as `FILE:LINE`.
    private var domainPlaces: [[UInt8]: String] = [:]
    private var rulePlaces: [String: String] = [:]

    mutating func finish() throws(RuleFileError) -> RuleSet {
        if let error { throw error }
        for (count, maximum, what) in [
            (rulePlaces.count, RuleDirectory.maximumRules, "rules"),
            (domainPlaces.count, Domain.maximumDomains, "domains"),
            (set.body.text.utf8.count, RuleFile.maximumBytes, "bytes of limits"),
        ] where count > maximum {
            throw RuleFileError(file: "", "the files have \(count) \(what) together, and the maximum is \(maximum)")
        }
        if omittedWarnings > 0 { set.warnings.append(.init(file: "", "… and \(omittedWarnings) more")) }
        return set
    }

    /// Reports it if `body` finds nothing. Somebody who names a path expects it to have an effect.
    mutating func expectLimits(in name: String, _ body: (inout RuleSetReader) -> Void) {
        let before: (parts: Int, manifests: Int) = (set.parts.count, manifests)
        body(&self)
        guard error == nil, set.parts.count == before.parts else { return }
        let message: String =
            manifests > before.manifests
            ? "no ConfigMap in it has limits: expected an entry of 'data' with 'rules:' or with 'domain:'"
            : "it is empty: expected 'rules:' and a list of rules, or 'domain:' and 'descriptors:'"
        report(RuleFileError(file: name, message))
    }

    // MARK: Paths

    mutating func add(path: String) {
        expectLimits(in: path == TextFile.standardInput ? "stdin" : path) { reader in
            do throws(RuleFileError) {
                guard TextFile.isFolder(path) else { return reader.add(try TextFile(reading: path)) }
                for item in try RuleFolder(path).items { try reader.add(item) }
            } catch {
                reader.report(error)
            }
        }
    }

    private mutating func add(_ item: RuleFolder.Item) throws(RuleFileError) {
        guard !item.isCopy else { return warn(.init(file: item.name, "skipped, because its name is that of a copy")) }
        guard bytes <= RuleSetReader.maximumBytes else {
            throw RuleFileError(
                file: item.name, "the files have more than \(RuleSetReader.maximumBytes) bytes together")
        }
        do {
            let file = try TextFile(reading: item.path, name: item.name, maximumBytes: RuleFile.maximumBytes)
            bytes += file.text.utf8.count
            if item.isDeclared { return add(file) }
            if addIfLimits(file, shownAs: file.name, origin: .start) { return }
            warn(.init(file: item.name, "skipped, because it has neither rules nor a domain"))
        } catch {
            guard !item.isDeclared else { return report(error) }
            warn(.init(file: item.name, "skipped: \(error.problems[0].message)"))
        }
    }

    // MARK: Files

    /// Adds a file that must have only rules, domains and Kubernetes manifests.
    mutating func add(_ file: TextFile) {
        guard let (roots, isJSON) = parse(file) else { return }
        add(roots, of: file, isJSON: isJSON)
    }

    /// Adds a request's body: a file, or a list of files.
    mutating func add(body: TextFile, format: RuleFile.Format) {
        guard let (roots, isJSON) = parse(body, as: format) else { return }
        guard roots.count == 1, roots[0].fieldNames == ["files"], let files = roots[0]["files"] else {
            return add(roots, of: body, isJSON: isJSON)
        }
        for item in files.items {
            guard let name = item["name"]?.scalar, let text = item["text"]?.scalar else {
                return report(RuleFileError(file: body.name, at: item.position, "a file needs 'name' and 'text'"))
            }
            add(TextFile(name: Document.printable(name, limit: 256), text: text))
        }
    }

    private mutating func parse(_ file: TextFile, as format: RuleFile.Format? = nil) -> ([Document], isJSON: Bool)? {
        do { return try file.parsed(as: format, aliasBytes: &aliasBytes) } catch {
            report(RuleFileError(file: file.name, at: error.position, error.message))
            return nil
        }
    }

    private mutating func add(_ roots: [Document], of file: TextFile, isJSON: Bool) {
        let hasManifests: Bool = roots.contains(where: \.isManifest)
        if roots.isEmpty { return set.emptyFiles.append(file.name) }
        if !hasManifests { set.sources.append(file) }
        var lines: [ArraySlice<UInt8>]?
        for root in roots {
            guard root.isManifest else {
                add(root, file: file.name, isJSON: isJSON)
                // The file's text must not reach a node, since the manifests in it may have secrets.
                if hasManifests { set.sources.append(TextFile(name: file.name, text: root.flowYAML)) }
                continue
            }
            manifests += 1
            for entry in root.configMapEntries {
                if lines == nil { lines = Array(file.text.utf8).firstLines }
                add(entry, of: file.name, origin: entry.value.blockOrigin(in: lines ?? []))
            }
        }
    }

    /// Adds an entry of a ConfigMap. If its lines are lines of the file, messages have their place in the file.
    private mutating func add(_ entry: Document.Entry, of file: String, origin: Position?) {
        let key: String = Document.excerpt(entry.key)
        if let text = entry.value.scalar {
            let inner = TextFile(name: "\(file)/\(key)", text: text)
            if addIfLimits(inner, shownAs: origin == nil ? inner.name : file, origin: origin ?? .start) { return }
        } else if entry.value.looksLikeLimits {
            let message: String = "'\(key)' must be a text, like every entry of a ConfigMap: write '\(key): |'"
            return report(RuleFileError(problems: [.init(file: file, at: entry.position, message)]))
        }
        warn(.init(file: file, at: entry.position, "'\(key)' is skipped, because it has neither rules nor a domain"))
    }

    /// Adds a text that may belong to another program. False if it does not look like limits.
    private mutating func addIfLimits(_ file: TextFile, shownAs name: String, origin: Position) -> Bool {
        do {
            let (roots, isJSON) = try file.parsed(origin: origin, aliasBytes: &aliasBytes)
            guard roots.contains(where: \.looksLikeLimits) else { return false }
            for root in roots { add(root, file: name, isJSON: isJSON) }
            set.sources.append(file)
        } catch {
            guard file.mentionsLimits else { return false }
            report(RuleFileError(file: name, at: error.position, error.message))
        }
        return true
    }

    // MARK: Documents

    private mutating func add(_ root: Document, file: String, isJSON: Bool) {
        var reader = RuleReader(file: file)
        reader.isJSON = isJSON
        let part: RuleFile.Contents? = reader.contents(of: root)
        for warning in reader.warnings { warn(warning) }
        omittedWarnings += reader.omittedWarnings
        if let error = reader.error { return report(error) }
        guard let part else { return }
        let place: String = "\(file):\(root.position.line)"
        if case .domain(let domain, _) = part,
            let first = domainPlaces.updateValue(place, forKey: Array(domain.name.utf8))
        {
            let message: String =
                "the domain '\(Document.excerpt(domain.name))' is also in \(first), and one would replace the other: "
                + "put its descriptors in one place"
            return report(RuleFileError(problems: [.init(file: file, at: root.position, message)]))
        }
        for rule in part.rules {
            guard let first = rulePlaces.updateValue(place, forKey: rule.name) else { continue }
            let message: String = "the rule '\(rule.name)' is also in \(first): keep one"
            report(RuleFileError(problems: [.init(file: file, at: root.position, message)]))
        }
        set.parts.append(part)
    }

    private mutating func report(_ new: RuleFileError) {
        guard let old = error else {
            error = new
            return
        }
        let all: [RuleFileError.Problem] = old.problems + new.problems
        error = RuleFileError(
            problems: Array(all.prefix(RuleFileError.maximumProblems)),
            omitted: old.omitted + new.omitted + max(0, all.count - RuleFileError.maximumProblems),
            isMalformed: old.isMalformed || new.isMalformed)
    }

    private mutating func warn(_ warning: RuleFileError.Problem) {
        if set.warnings.count < RuleFileError.maximumProblems {
            set.warnings.append(warning)
        } else {
            omittedWarnings += 1
        }
    }
}

extension TextFile {
    /// Whether a text that cannot be parsed was probably meant to have limits.
    fileprivate var mentionsLimits: Bool {
        let words = Set(text.utf8.split { !(0x5F...0x7A).contains($0) }.map { String(decoding: $0, as: UTF8.self) })
        return words.isSuperset(of: ["descriptors", "key"]) && !words.isDisjoint(with: ["domain", "rate_limit"])
            || words.isSuperset(of: ["rules", "name"]) && !words.contains("expr")
                && !words.isDisjoint(with: ["rate", "burst", "concurrency", "quota"])
    }
}
