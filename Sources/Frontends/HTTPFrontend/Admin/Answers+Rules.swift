import MillraceAdminAPI
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles

/// The answers of the routes for files, domains and the history. Rules themselves are written by `RuleFile`.
extension Answers {
    struct Applied: Encodable {
        let applied: Int
        let version: UInt64
        /// Nil if there are none.
        let warnings: [String]?
        /// Nil unless the request prunes.
        let deleted: DeletedNames?
    }

    struct RolledBack: Encodable {
        let rolledBackTo, version: UInt64
    }

    struct Domains: Encodable {
        struct Outline: Encodable {
            let domain, counting: String
            let descriptors: [Line]
        }

        struct Line: Encodable {
            let descriptor, effect: String
        }

        let domains: [Outline]
        let stale: Bool?

        init(_ domains: [Domain], isCurrent: Bool) {
            self.domains = domains.map(DomainOutline.init).map { outline in
                Outline(
                    domain: outline.domain, counting: outline.counting,
                    descriptors: outline.descriptors.map { Line(descriptor: $0.descriptor, effect: $0.effect) })
            }
            stale = isCurrent ? nil : true
        }
    }

    /// A rule's move to the log.
    struct Move: Encodable {
        let version: UInt64
        let atMs: Int64
        let by, rule, cause: String

        init(_ move: PastRuleMove) {
            (version, atMs, by) = (move.version, move.origin.wallTimeMs, move.origin.author)
            (rule, cause) = (move.name, move.cause)
        }
    }

    struct DomainChange: Encodable {
        struct Line: Encodable {
            let descriptor: String
            let before, after: Nullable<String>
        }

        let version: UInt64
        let atMs: Int64
        let by, domain, kind: String
        let reordered: Bool
        let descriptors: [Line]

        init(_ change: PastDomainChange) {
            let difference: DomainDifference? = DomainDifference(
                from: change.before.map(DomainOutline.init), to: change.after.map(DomainOutline.init))
            (version, atMs, by) = (change.version, change.origin.wallTimeMs, change.origin.author)
            domain = (change.after ?? change.before)?.name ?? ""
            (kind, reordered) = ((difference?.kind ?? .changed).rawValue, difference?.reordered ?? false)
            descriptors = (difference?.descriptors ?? []).map {
                Line(
                    descriptor: $0.descriptor, before: Nullable(wrappedValue: $0.before),
                    after: Nullable(wrappedValue: $0.after))
            }
        }
    }
}
