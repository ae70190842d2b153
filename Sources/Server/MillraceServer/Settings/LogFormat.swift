/// How a node writes the lines of its log.
public enum LogFormat: String, CaseIterable, Sendable {
    case text
    case json
}
