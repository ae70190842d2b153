/// The format of the log's entries and of snapshots.
///
/// Nodes of two releases share one log during a rolling upgrade. So a format is used only after an entry of the log has
/// switched it on (docs/internals/log.md, "Versions"). Formats before ``oldestServed`` are only read.
///
/// Only this folder reads and writes their bytes. Other code gets values of today's types.
public enum Format: UInt8, CaseIterable, Comparable, Sendable {
    /// Members never change. No release has written it, but a log of ``Format3`` goes on in it until its upgrade.
    case fixedMembers = 4
    /// The log also says who the members are, and where; and when the earlier versions of a rule have refilled. Bounds
    /// count a little longer. Nodes with this format also know settlements, charges and requests that give tokens back.
    case members = 5
    /// Rules can limit how many requests are in progress, and the log says who has a slot. Trial rules can run
    /// alongside active ones. No release has written the formats from 6 to 9.
    case slots = 10
    /// A key has one record, whatever its limit. Bounds can fall and are never forgotten, and slack is short. The log
    /// has a budget for keys, and learns how long an outage lasted. It has the keys' accounts: quotas, plans and
    /// blocks.
    case keys = 11
    /// The log counts all quotas of a call at once, before a deadline, and has the reservations. The end of an open
    /// window never moves. The cluster's clock ignores leaps, and can be set. A bound names its key's plan.
    /// Rules can say how a reverse proxy's visitors are counted: `addressFrom`, `ipv6Prefix` and `methods`.
    case calls = 12
    /// The log counts the rates of the rules that have moved to it, by a clock of its own. So it decides a whole call
    /// in one step. Rules can say `countedBy`, `keepWindows`, `usageBy` and `notifyAt`. Plans can end, and keys can get
    /// a new window or a refund, or be erased.
    case rates = 13
    /// Only its owner destroys a bill: past usage outlives a leap of the clock and a shortage of memory. Waiting calls
    /// outlive a change of rate, an erasure finds all of a key, and the history has each gift. Calls can be undone,
    /// reservations can bill their progress, and rules can say `journal` and `notifyAtCredits`. See `Semantics`.
    case ledger = 14
    /// A window has a row for each plan, and credits pay only for what its quota cannot. Rules can say `overage`, and
    /// keys can have a cap. Late commits, large charges and unlimited plans reach the bill, and a reset leaves it
    /// alone. Customers' windows are kept longer.
    case rows = 15
    /// Overage follows a limit both ways, and tokens that come back find their payer. Reservations can be renewed,
    /// and attempts withdrawn. The journal has each change of overage. See `Semantics`.
    case audit = 16

    /// The oldest format in which a node serves and writes. It only replays an earlier log, and switches that.
    public static let oldestServed: Format = .rows
    /// The newest format that this program knows.
    public static let newest = Format.allCases.last!

    /// The number at the beginning of a snapshot. It is two higher, because snapshots went through two extra formats
    /// before they shared this type with entries.
    var snapshotNumber: UInt8 { rawValue + 2 }

    public static func < (a: Format, b: Format) -> Bool { a.rawValue < b.rawValue }
}
