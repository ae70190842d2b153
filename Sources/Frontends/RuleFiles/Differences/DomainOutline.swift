import MillraceBasics
public import MillraceDescriptors

/// The descriptors of a domain with what each of them does, in words. Nodes show domains in this form.
public struct DomainOutline: Equatable, Sendable, Decodable {
    /// One descriptor.
    public struct Line: Equatable, Sendable, Decodable {
        /// Its keys and values from the top of the tree, as in `user=ann > path`.
        public var descriptor: String
        /// Such as `unlimited`, or `rule envoy.web.user`.
        public var effect: String
    }

    public var domain: String
    /// In the order of the file.
    public var descriptors: [Line]
    /// The name of its way of counting.
    public var counting: String

    public init(_ domain: Domain) {
        self.domain = domain.name
        counting = (domain.counting ?? .standard).name
        descriptors = []
        for descriptor in domain.descriptors {
            let above: String = descriptor.parent.map { descriptors[$0].descriptor + " > " } ?? ""
            let value: String = descriptor.value.isEmpty ? "" : "=" + DomainOutline.step(descriptor.value)
            let path: String = above + DomainOutline.step(descriptor.key) + value
            descriptors.append(Line(descriptor: path, effect: DomainOutline.effect(of: descriptor)))
        }
    }

    /// The descriptors that a list of rules does not show, below the domain's name: bans and exemptions.
    package var linesWithoutRules: [String] {
        let next: [Line?] = descriptors.dropFirst().map(Optional.some) + [nil]
        let shown = zip(descriptors, next).filter { line, next in
            // A descriptor that only leads to others exempts nobody on purpose.
            !line.effect.hasPrefix("rule ")
                && !(line.effect.hasPrefix("no limit") && next?.descriptor.hasPrefix(line.descriptor + " > ") == true)
        }
        if shown.isEmpty, !descriptors.isEmpty { return [] }
        return ["domain \(DomainOutline.word(domain))"] + shown.map { "    \($0.0.descriptor): \($0.0.effect)" }
    }

    /// A text as it is if it cannot be misread, and otherwise in quotes.
    package static func word(_ text: String) -> String {
        let isPlain: Bool = text.utf8.allSatisfy { (0x21...0x7E).contains($0) && !#""=>,"#.utf8.contains($0) }
        return isPlain && !text.isEmpty ? text : RuleFile.quoted(text)
    }

    /// Each descriptor repeats the steps above it, so a long step is cut short. A hash keeps it distinct.
    private static func step(_ text: String) -> String {
        guard text.utf8.count > 100 else { return word(text) }
        let start = String(decoding: text.utf8.prefix(80), as: UTF8.self)
        return word(start) + "…" + String(FNV1a.hash(Array(text.utf8)), radix: 16)
    }

    private static func effect(of descriptor: Descriptor) -> String {
        var parts: [String] =
            switch descriptor.limit?.amount {
            case nil: ["no limit"]
            case .unlimited: ["unlimited"]
            case .nothing(let unit): ["0/\(unit.name), refuses all"]
            case .rule(let name): ["rule \(name)"]
            }
        if let limit = descriptor.limit {
            if !limit.name.isEmpty { parts.append("name \(word(limit.name))") }
            parts += limit.replaces.map { "replaces \(word($0))" }
            if limit.isQuota { parts.append("quota_mode") }
        }
        if descriptor.sharesBucket { parts.append("share_threshold") }
        return parts.joined(separator: ", ")
    }
}
