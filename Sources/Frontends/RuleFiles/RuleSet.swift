public import MillraceDescriptors
public import MillraceLimiterCore

/// The rules and domains of any number of files, to be applied as one change.
///
/// `millrace check`, `millrace rules apply` and the node all read files through this type, so they agree.
public struct RuleSet: Equatable, Sendable {
    /// The content of each document, in the order of the files. No two have the same rule or domain.
    public internal(set) var parts: [RuleFile.Contents] = []
    /// What is allowed but probably not meant, such as a field without effect.
    public internal(set) var warnings: [RuleFileError.Problem] = []
    /// The files of a folder that have nothing in them. A failed step of a deployment may have left them so.
    package internal(set) var emptyFiles: [String] = []
    /// The texts that the parts come from, without the manifests around them, which may have secrets.
    var sources: [TextFile] = []

    /// All rules, including those for the limits of domains.
    public var rules: [Rule] { parts.flatMap(\.rules) }

    /// The domains of Envoy's rate limit service.
    public var domains: [Domain] {
        parts.compactMap { if case .domain(let domain, _) = $0 { domain } else { nil } }
    }

    /// The texts of its files, without their names.
    package var texts: [String] { sources.map(\.text) }

    init() {}

    /// Reads files, folders and pipes. `-` is the standard input. Each path must have rules or a domain.
    ///
    /// - Parameter alreadyRead: the files at some of the paths. A pipe can be read only once.
    public init(loading paths: [String], alreadyRead: [String: TextFile] = [:]) throws(RuleFileError) {
        var reader = RuleSetReader()
        for path in paths {
            if let file = alreadyRead[path] {
                reader.expectLimits(in: file.name) { $0.add(file) }
            } else {
                reader.add(path: path)
            }
        }
        self = try reader.finish()
    }

    /// Parses one file.
    public init(_ file: TextFile) throws(RuleFileError) {
        try self.init(loading: [file.name], alreadyRead: [file.name: file])
    }

    // MARK: On the way to a node

    /// The body of `PUT /v1/rules` that applies the set: a single file as it is, and several as `{"files":[…]}`.
    public var body: (text: String, format: RuleFile.Format) {
        if sources.count == 1 { return (sources[0].text, RuleFile.format(ofFile: sources[0].name)) }
        let files = sources.map { "{\"name\":\(RuleFile.quoted($0.name)),\"text\":\(RuleFile.quoted($0.text))}" }
        return ("{\"files\":[\(files.joined(separator: ","))]}", .json)
    }

    /// Parses the body of `PUT /v1/rules`.
    public init(body text: String, format: RuleFile.Format) throws(RuleFileError) {
        var reader = RuleSetReader()
        reader.expectLimits(in: "body") { $0.add(body: TextFile(name: "body", text: text), format: format) }
        self = try reader.finish()
    }
}
