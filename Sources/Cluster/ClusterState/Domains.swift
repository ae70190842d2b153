import MillraceBasics
import MillraceDescriptors
import MillraceLimiterCore

/// The domains of Envoy's rate limit service, and their recent history. The rules for their limits are stored with all
/// other rules.
struct Domains: Hashable, Sendable {
    struct Change: Hashable, Sendable {
        var version: UInt64
        var name: String
        /// Unknown before ``Format/keys``, whose snapshots are the first that keep it.
        var origin: ChangeOrigin
        /// Nil if the change added the domain.
        var before: Domain?
    }

    /// The maximum memory for all domains, in bytes. Four files of the maximum size fit.
    static let maximumBytes = 16 << 20
    /// The maximum number of changes that are remembered.
    static let maximumChanges = 256
    /// The maximum memory for the domains before these changes, in bytes.
    static let maximumHistoryBytes = 16 << 20

    /// Sorted by name.
    var current: [Domain] = []
    /// Oldest first.
    var changes: [Change] = []
    /// The version of the newest change that is forgotten; 0 if none is.
    var forgotten: UInt64 = 0

    subscript(name: String) -> Domain? { current.first { $0.hasName(name) } }

    /// Adds, replaces or deletes a domain.
    mutating func set(_ name: String, to domain: Domain?, version: UInt64, origin: ChangeOrigin) {
        let before = self[name]
        guard before != domain else { return }
        current.removeAll { $0.hasName(name) }
        if let domain {
            let place = current.firstIndex { name.utf8.lexicographicallyPrecedes($0.name.utf8) } ?? current.endIndex
            current.insert(domain, at: place)
        }
        changes.append(Change(version: version, name: name, origin: origin, before: before))
        forgetOldest()
    }

    private mutating func forgetOldest() {
        var bytes = changes.reduce(0) { $0 + ($1.before?.byteCount ?? 0) }
        while changes.count > Domains.maximumChanges || bytes > Domains.maximumHistoryBytes {
            let oldest = changes.removeFirst()
            bytes -= oldest.before?.byteCount ?? 0
            forgotten = oldest.version
        }
    }

    /// Rolls a domain back to `version` if all its rule names begin with `prefix`. The version must still be in the
    /// history.
    mutating func rollBack(to wanted: UInt64, prefix: String, version: UInt64, origin: ChangeOrigin) {
        var then: [(name: String, before: Domain?)] = []
        for change in changes.reversed() where change.version > wanted {
            guard Domain.ruleNamePrefix(of: change.name).hasPrefix(prefix) else { continue }
            then.removeAll { $0.name == change.name }
            then.append((change.name, change.before))
        }
        for (name, before) in then { set(name, to: before, version: version, origin: origin) }
    }

    /// The remembered changes, newest first.
    var pastChanges: [PastDomainChange] {
        var after = Dictionary(current.map { (Array($0.name.utf8), $0) }) { first, _ in first }
        return changes.reversed().map { change in
            let name: [UInt8] = Array(change.name.utf8)
            defer { after[name] = change.before }
            return PastDomainChange(
                version: change.version, origin: change.origin, before: change.before, after: after[name])
        }
    }

    /// The reason why the domains exceed a limit; nil if they do not.
    var refusal: String? {
        if current.count > Domain.maximumDomains {
            return "there would be \(current.count) domains, and the maximum is \(Domain.maximumDomains): delete some"
        }
        let bytes = current.reduce(0) { $0 + $1.byteCount }
        guard bytes > Domains.maximumBytes else { return nil }
        return "the domains would need \(bytes) bytes, and the maximum is \(Domains.maximumBytes): delete some"
    }
}

extension Domain {
    /// Names are compared by their bytes: two strings may be equal and yet be different names.
    fileprivate func hasName(_ other: String) -> Bool { name.utf8.elementsEqual(other.utf8) }

    /// Its approximate size in memory.
    var byteCount: Int {
        descriptors.reduce(name.utf8.count) { bytes, descriptor in
            let limit = descriptor.limit
            let names = limit.map { $0.replaces.reduce($0.name.utf8.count) { $0 + 16 + $1.utf8.count } } ?? 0
            return bytes + 128 + descriptor.key.utf8.count + descriptor.value.utf8.count + names
        }
    }
}
