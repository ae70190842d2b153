public import Descriptors
public import LimiterCore

extension RuleFile {
    /// What a file contains: Millrace's own rules, or a domain of Envoy's rate limit service.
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

    /// Parses a file with rules or with a domain, as envoyproxy/ratelimit reads them. `file` is its name in messages.
    ///
    /// A file with the field `domain` or `descriptors` is for a domain. See ``parse(_:file:format:)`` for the rest.
    public static func contents(
        _ text: String, file: String, format: Format? = nil
    ) throws(RuleFileError) -> Contents {
        let document = try document(text, file: file, format: format ?? self.format(ofFile: file))
        guard case .map(let entries) = document.root.content,
            entries.contains(where: { $0.key == "domain" || $0.key == "descriptors" })
        else { return .rules(try rules(in: document, file: file)) }
        var reader = DomainReader(file: file, isJSON: document.isJSON)
        let domain = reader.domain(of: document.root)
        if let error = reader.error { throw error }
        guard let domain else { preconditionFailure("no problem was reported, but the domain is missing") }
        return .domain(domain, rules: reader.rules)
    }
}
