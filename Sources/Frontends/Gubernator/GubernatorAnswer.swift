/// The answer to a ``GubernatorRequest``.
package struct GubernatorAnswer: Equatable, Sendable {
    package var isOverLimit: Bool
    package var limit: Int64 = 0
    package var remaining: Int64 = 0
    /// When the whole limit is back, in milliseconds since 1970.
    package var resetTime: Int64 = 0
    /// Empty if the request was decided.
    package var error: String = ""
    /// Whether the key was refused because it is new, and there is no memory for it.
    package var hasNoRoom: Bool = false
    /// Whether the request itself has caused the error.
    package var isInvalid: Bool = false

    /// The answer to a request that was not decided. Gubernator says UNDER_LIMIT there, so callers that read only the
    /// status would pass.
    static func failure(_ message: String) -> GubernatorAnswer { GubernatorAnswer(isOverLimit: true, error: message) }

    /// The same for a request that nobody could ever decide.
    static func invalid(_ message: String) -> GubernatorAnswer {
        GubernatorAnswer(isOverLimit: true, error: message, isInvalid: true)
    }
}
