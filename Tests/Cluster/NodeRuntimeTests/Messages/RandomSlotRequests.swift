import MillraceBasics
import MillraceSlots
import TestSupport

extension SplitMix64 {
    /// A request about one of a few slots of the rule `slots`, so that callers use each other's names.
    mutating func slotRequest() -> SlotRequest {
        let id = SlotID(high: 0, low: next(below: 6))
        switch below(4) {
        case 0: return .renew(id)
        case 1: return .giveBack(id)
        default:
            return .take(
                id, rule: "slots", key: [UInt8(below(2))], client: pick(["", "ann"]), wait: pick([0, 1, second]))
        }
    }
}
