package import Foundation

extension Schedule {
    /// Reads a saved schedule. Conditions that an older one does not mention have their defaults.
    package init(json: Data) throws {
        let defaults = try JSONSerialization.jsonObject(with: JSONEncoder().encode(Conditions()))
        var complete = json
        if var schedule = try JSONSerialization.jsonObject(with: json) as? [String: Any],
            let given = schedule["conditions"] as? [String: Any], let defaults = defaults as? [String: Any]
        {
            schedule["conditions"] = defaults.merging(given) { $1 }
            complete = try JSONSerialization.data(withJSONObject: schedule)
        }
        self = try JSONDecoder().decode(Schedule.self, from: complete)
    }
}
