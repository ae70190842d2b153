/// The answer to `GET /v1/key/find`: a key under each rule that knows it.
package struct KeyMatches: Codable, Equatable, Sendable {
    /// The rule that has refused the key last comes first.
    package var matches: [Match]
    /// True if not all nodes could be asked. Then refusals may be missing, and so may rules with only a rate.
    package var incomplete: Bool?

    package init(matches: [Match], isIncomplete: Bool) {
        (self.matches, incomplete) = (matches, isIncomplete ? true : nil)
    }

    package struct Match: Codable, Equatable, Sendable {
        package var rule: String
        /// The key as the rule counts it: a fingerprint, the key of an address's visitors, or else the key itself.
        package var key: String
        /// True if that is the key of a proxy's visitors from the address that was asked for; otherwise nil.
        package var ofVisitors: Bool?
        package var state: KeyStatus

        package init(rule: String, key: String, isOfVisitors: Bool, state: KeyStatus) {
            (self.rule, self.key, ofVisitors, self.state) = (rule, key, isOfVisitors ? true : nil, state)
        }
    }
}
