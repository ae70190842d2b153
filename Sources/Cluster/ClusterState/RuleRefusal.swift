/// Why the cluster refuses a change of rules.
package struct RuleRefusal: Error {
    package let reason: String

    package init(_ reason: String) { self.reason = reason }
}
