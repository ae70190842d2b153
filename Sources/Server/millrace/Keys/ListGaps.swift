import MillraceAdminAPI
import MillraceTerminalOutput
import NIOHTTP1

/// What the pages of a list say that they lack.
struct ListGaps {
    private var isIncomplete: Bool = false
    private var missingUntil: String?
    private var restored: KeyList.Restored?

    /// Takes the header fields of a page.
    mutating func add(_ fields: HTTPHeaders) {
        isIncomplete = isIncomplete || fields.contains(name: KeyList.incompleteField)
        // The times all have the same form, so their texts are in their order.
        missingUntil = [missingUntil, fields.first(name: KeyList.missingField)].compactMap(\.self).max()
        if let times = fields.first(name: KeyList.restoredField)?.split(separator: "/"), times.count == 2 {
            restored = KeyList.Restored(backupAt: String(times[0]), at: String(times[1]))
        }
    }

    /// A list without rows that says the same.
    var emptyList: KeyList {
        var list = KeyList(next: nil, isIncomplete: isIncomplete)
        (list.missingUntil, list.restored) = (missingUntil, restored)
        return list
    }

    var warnings: [String] {
        var lines: [String] = []
        if isIncomplete {
            lines.append(
                "this list is incomplete: an earlier release has stored keys without their names. Each gets its name "
                    + "at its next request, or from 'millrace key load'")
        }
        if let missingUntil {
            lines.append(
                "windows that ended up to \(missingUntil.visible) may be missing, because they are no longer kept. "
                    + "The rule's 'keepWindows' says how many windows are kept")
        }
        return lines + [restoreWarning].compactMap(\.self)
    }

    var restoreWarning: String? {
        restored.map {
            "the cluster was restored from a backup of \($0.backupAt.visible): calls from then until \($0.at.visible) are "
                + "missing, even in final rows"
        }
    }
}
