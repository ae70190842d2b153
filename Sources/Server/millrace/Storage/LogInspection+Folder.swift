import Foundation
import MillraceServer
import WriteAheadLog

extension LogInspection {
    /// Reads the data folder of a stopped node, and changes nothing in it.
    init(folder: String) throws {
        guard FileManager.default.fileExists(atPath: folder) else {
            throw StartFailure(.configuration, "there is no folder '\(folder)': check the path")
        }
        try RestoreMark.checkIsAbsent(in: folder)
        if let files = try? FileManager.default.contentsOfDirectory(atPath: folder),
            !files.contains(where: { $0 == "identity" || $0.hasPrefix("segment-") })
        {
            throw StartFailure(.configuration, "there is no log in '\(folder)': name a node's --data folder")
        }
        do {
            let disk = try FileDisk(path: folder, onlyReads: true)
            defer { disk.close() }
            self = try LogInspection(disk)
        } catch {
            throw StartFailure(.configuration, "\(error)")
        }
    }
}
