/// The answer to `GET /v1/notices`. Times have the form of RFC 3339, in UTC.
package struct NoticeList: Codable, Equatable, Sendable {
    /// Oldest first.
    package var notices: [Entry]
    /// The value of `after` for the next call.
    package var next: String
    /// True if the cluster has dropped notices that came after the caller's cursor; otherwise nil.
    package var missed: Bool?

    package init(notices: [Entry], next: String, hasMissed: Bool) {
        (self.notices, self.next, missed) = (notices, next, hasMissed ? true : nil)
    }

    /// A key has reached a share of a quota or its cap, or its credits have fallen to a level.
    package struct Entry: Codable, Equatable, Sendable {
        package var rule: String
        /// `\xff` stands for one byte.
        package var key: String
        /// The quota's period, and the end of the window.
        package var per: String
        package var end: String
        /// A notice has one of the three.
        package var percent: Int?
        package var credits: Int64?
        package var cap: Int64?
        /// True if a quota has refused a call, whatever the key has left; otherwise nil.
        package var refused: Bool?
        package var at: String
        /// The value of `after` that continues right behind this notice.
        package var cursor: String

        package init(
            rule: String, key: String, per: String, end: String, percent: Int?, credits: Int64? = nil,
            cap: Int64? = nil, refused: Bool? = nil, at: String, cursor: String
        ) {
            (self.rule, self.key, self.per, self.end) = (rule, key, per, end)
            self.cap = cap
            self.refused = refused
            (self.percent, self.credits, self.at, self.cursor) = (percent, credits, at, cursor)
        }
    }
}
