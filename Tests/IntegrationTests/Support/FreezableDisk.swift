import Foundation

/// A small file system in a file, which can stop to answer like a network volume that was lost.
final class FreezableDisk {
    private let place: String

    /// Puts an empty disk where a folder is.
    init(at place: String, in folder: TemporaryFolder) throws {
        self.place = place
        let image = folder.file("image-\(UInt32.random(in: 0 ... .max))")
        guard FileManager.default.createFile(atPath: image, contents: nil), truncate(image, 64 << 20) == 0 else {
            throw HarnessError("cannot create \(image)")
        }
        try FileManager.default.createDirectory(atPath: place, withIntermediateDirectories: true)
        try Self.run("mkfs.ext4", "-q", image)
        try Self.run("mount", "-o", "loop", image, place)
        try? FileManager.default.removeItem(atPath: place + "/lost+found")
    }

    deinit {
        try? thaw()
        try? Self.run("umount", "-l", place)
    }

    /// From now on, writes do not end.
    func freeze() throws { try Self.run("fsfreeze", "-f", place) }

    func thaw() throws { try Self.run("fsfreeze", "-u", place) }

    private static func run(_ tool: String, _ arguments: String...) throws {
        let result = try Binary.run(program: "/usr/bin/env", [tool] + arguments)
        if result.code != 0 { throw HarnessError("\(tool) \(arguments.joined(separator: " ")): \(result.errors)") }
    }
}
