public import Foundation

/// The files of this repository, for tests that read pages, fixtures or sources.
public enum Repository {
    public static let root = URL(filePath: #filePath).appending(path: "../../../..").standardizedFileURL

    /// The file or folder at a path from the top.
    public static func file(_ path: String) -> URL { root.appending(path: path) }

    public static func text(of path: String) throws -> String { try String(contentsOf: file(path), encoding: .utf8) }

    /// The paths of the files below a folder whose names end with `suffix`, from the top and sorted.
    public static func paths(in folder: String, endingWith suffix: String = ".swift") throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: file(folder).path).filter { $0.hasSuffix(suffix) }.sorted()
            .map { "\(folder)/\($0)" }
    }
}
