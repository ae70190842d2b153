import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

extension KeyOrder: ExpressibleByArgument {}

extension KeyCommand {
    /// `millrace key list`.
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the keys that have usage of a quota, a plan, a block, terms or credits.",
            discussion: """
                  millrace key list api --above 80%
                  millrace key list api --sort used --top 10
                """)

        @OptionGroup var list: ListOptions

        @Option(
            help: ArgumentHelp("Only the keys that have used at least this much of a quota.", valueName: "percent"))
        var above: String?

        @Option(help: "Greatest first: by the tokens that a key has used, or by their share of its quota.")
        var sort: KeyOrder?

        @Option(help: ArgumentHelp("With --sort, only so many keys: 1 to \(KeyQuery.maximumTop).", valueName: "count"))
        var top: Int?

        func validate() throws {
            do { if let above { _ = try TermsText.percent(above) } } catch {
                throw ValidationError("--above: " + error.message.visible)
            }
            guard let top else { return }
            guard sort != nil else { throw ValidationError("--top needs an order: add --sort used or --sort percent") }
            guard (1...KeyQuery.maximumTop).contains(top) else {
                throw ValidationError("--top must be from 1 to \(KeyQuery.maximumTop)")
            }
        }

        func run() async throws {
            let query: String = above.map { "&above=" + KeyCommand.encoded($0.utf8) } ?? ""
            var isEmpty: Bool = true
            func text(_ keys: [KeyStatus]) -> Data {
                isEmpty = isEmpty && keys.isEmpty
                return Data(KeyStatusText.lines(listing: keys).map { $0 + "\n" }.joined().utf8)
            }
            try await withExitCodes {
                guard let sort else { return try await list.print("keys", query: query) { text(try Self.keys($0)) } }
                let sorted: KeyList = try await read(query, sortedBy: sort)
                try writeOutput(list.json ? PrintableJSON.data(of: sorted) + [0x0A] : text(sorted.keys ?? []))
            }
            guard isEmpty, !list.json else { return }
            warn(
                above == nil
                    ? "no such key has usage of a quota, a plan, a block, terms or credits"
                    : "no such key has used that much of a quota")
        }

        /// With `--top`, the nodes send only the greatest keys of each part that they search.
        private func read(_ query: String, sortedBy order: KeyOrder) async throws -> KeyList {
            let path: String = try list.path(of: "keys") + query + (top == nil ? "" : "&sort=\(order.rawValue)")
            var keys: [KeyStatus] = []
            var whole: KeyList = try await HTTPClient(list.target.http).readPages(
                path, top: top, progress: CommandProgress("keys")
            ) { page in
                let found: [KeyStatus] = try Self.keys(page)
                keys += found
                if let top { keys = order.first(top, of: keys) }
                return found.count
            }
            whole.keys = order.first(.max, of: keys)
            return whole
        }

        private static func keys(_ page: Data) throws -> [KeyStatus] {
            try JSONDecoder().decode(KeyList.self, from: page).keys ?? []
        }
    }
}
