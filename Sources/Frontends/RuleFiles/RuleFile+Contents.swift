public import MillraceDescriptors
public import MillraceLimiterCore

extension RuleFile {
    /// What a document contains: Millrace's own rules, or a domain of Envoy's rate limit service.
    public enum Contents: Equatable, Sendable {
        case rules([Rule])
        /// The tree of a domain, and the rules for its limits.
        case domain(Domain, rules: [Rule])

        /// The rules that the file puts in force.
        public var rules: [Rule] {
            switch self {
            case .rules(let rules), .domain(_, let rules): rules
            }
        }
    }

    /// Parses one document with rules or with a domain. `file` is its name in messages. ``RuleSet`` reads whole files.
    ///
    /// A file with the field `domain` or `descriptors` is for a domain. See ``parse(_:file:format:)`` for the rest.
    public static func contents(
        _ text: String, file: String, format: Format? = nil
    ) throws(RuleFileError) -> Contents {
        let document = try document(text, file: file, format: format ?? self.format(ofFile: file))
        var reader = RuleReader(file: file)
        reader.isJSON = document.isJSON
        let contents: Contents? = reader.contents(of: document.root)
        if let error = reader.error { throw error }
        guard let contents else { preconditionFailure("no problem was reported, but the domain is missing") }
        return contents
    }
}

extension RuleReader {
    /// The rules or the domain of a document. It counts only if no problem was reported.
    mutating func contents(of root: Document) -> RuleFile.Contents? {
        guard root.isDomain else { return .rules(rules(of: root)) }
        var domainReader = DomainReader(self)
        let domain: Domain? = domainReader.domain(of: root)
        self = domainReader.reader
        return domain.map { .domain($0, rules: domainReader.rules) }
    }
}
