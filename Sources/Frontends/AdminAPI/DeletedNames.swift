/// The rules and domains that pruning deletes. A domain's own rules go with it, and are not named.
package struct DeletedNames: Codable, Equatable, Sendable {
    package var rules: [String]
    package var domains: [String]

    package init(rules: [String], domains: [String]) { (self.rules, self.domains) = (rules, domains) }
}
