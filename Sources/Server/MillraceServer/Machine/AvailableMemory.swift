import MillraceSystemCalls
import NIOCore

/// The memory that this process may use: that of the machine, or less if a control group or `ulimit` limits it.
package enum AvailableMemory {
    /// In bytes.
    package static let bytes: Int = {
        let machine: Int = sysconf(CInt(_SC_PHYS_PAGES)) * sysconf(CInt(_SC_PAGESIZE))
        let group: Int = limitOfControlGroups(reading: SmallFile.text) ?? .max
        // The event loops, the pool for snapshots, and Swift's own threads can each have one thread for each core.
        let room: Int = ProcessResources.room(besideThreads: 3 * System.coreCount + 4) ?? .max
        return min(machine > 0 ? machine : .max, group, room)
    }()

    /// A mounted tree of control groups that can limit memory.
    private struct Tree {
        var isVersion2: Bool
        /// The group that is mounted. In a container, that is often the container's own.
        var top: [Substring]
        var folder: Substring

        /// Reads a line of `/proc/self/mountinfo`; nil if it describes another mount.
        init?(mount line: Substring) {
            let fields: [Substring] = line.split(separator: " ")
            guard let dash = fields.firstIndex(of: "-"), dash >= 6, dash + 3 < fields.count else { return nil }
            isVersion2 = fields[dash + 1] == "cgroup2"
            guard isVersion2 || fields[dash + 1] == "cgroup" && namesMemory(fields[dash + 3]) else { return nil }
            top = fields[3].split(separator: "/")
            folder = fields[4]
        }

        /// The files with the limits of this process's group and of its parents. `groups` is `/proc/self/cgroup`.
        func files(groups: String) -> [String] {
            let lines = groups.split(separator: "\n").map {
                $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            }
            let own = lines.first { $0.count == 3 && (isVersion2 ? $0[1].isEmpty : namesMemory($0[1])) }
            let path: [Substring] = own?[2].split(separator: "/") ?? []
            let below: [Substring] = path.starts(with: top) ? Array(path.dropFirst(top.count)) : []
            // Above `memory.high`, the kernel throttles the process.
            let names: [String] = isVersion2 ? ["/memory.max", "/memory.high"] : ["/memory.limit_in_bytes"]
            let folders: [String] = (0...below.count).map { ([folder] + Array(below[..<$0])).joined(separator: "/") }
            return folders.flatMap { folder in names.map { folder + $0 } }
        }
    }

    private static func namesMemory(_ list: Substring) -> Bool { list.split(separator: ",").contains("memory") }

    /// The smallest limit of the process's control groups and their parents, in bytes; nil if there is none, as on
    /// macOS.
    static func limitOfControlGroups(reading text: (_ path: String) -> String?) -> Int? {
        let groups: String = text("/proc/self/cgroup") ?? ""
        let trees: [Tree] = (text("/proc/self/mountinfo") ?? "").split(separator: "\n").compactMap { Tree(mount: $0) }
        // A group without a limit says "max", or has no such file.
        return trees.flatMap { $0.files(groups: groups) }.compactMap { file in
            text(file).flatMap { Int($0.prefix { !$0.isNewline }) }
        }.min()
    }
}
