import MillraceAdminAPI
import MillraceTerminalOutput
import NIOHTTP1

/// What the pages of a list say that they lack.
struct ListGaps {
    private var isIncomplete: Bool = false
    private var missingUntil: String?

    /// Takes the header fields of a page.
    mutating func add(_ fields: HTTPHeaders) {
        isIncomplete = isIncomplete || fields.contains(name: KeyList.incompleteField)
        // The times all have the same form, so their texts are in their order.
        missingUntil = [missingUntil, fields.first(name: KeyList.missingField)].compactMap(\.self).max()
    }

    /// A list without rows that says the same.
    var emptyList: KeyList {
        var list = KeyList(next: nil, isIncomplete: isIncomplete)
        list.missingUntil = missingUntil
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
        return lines
    }
}
