/// What a change of rules would take from keys: the answer to a dry run, and a part of a refusal.
package struct LossList: Codable, Equatable, Sendable {
    package struct Entry: Codable, Equatable, Sendable {
        package var rule: String
        /// Such as `usage`, `plan` or `credits`.
        package var kind: String
        /// How many keys are affected.
        package var keys: Int
        /// A few of those keys, if the caller may list them. `\xff` stands for one byte.
        package var examples: [String]
        /// All of that in words.
        package var text: String

        package init(rule: String, kind: String, keys: Int, examples: [String], text: String) {
            (self.rule, self.kind, self.keys, self.examples, self.text) = (rule, kind, keys, examples, text)
        }
    }

    package var losses: [Entry]
    /// Nil unless a dry run prunes.
    package var deleted: DeletedNames?

    package init(losses: [Entry], deleted: DeletedNames? = nil) { (self.losses, self.deleted) = (losses, deleted) }
}
