/// Why a run could not begin.
struct FormationError: Error, CustomStringConvertible {
    let description: String
}
