import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer

/// Where a measurement finds the program, the clients and its scripts.
struct Checkout: ParsableArguments {
    @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
    var program: String?

    @Option(help: ArgumentHelp("The checkout of Millrace, which has the clients and scripts.", valueName: "path"))
    var repository: String = "."

    var millrace: URL { program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace") }

    func file(_ path: String) throws -> URL {
        let file: URL = URL(filePath: repository).appending(path: path)
        guard FileManager.default.fileExists(atPath: file.path) else {
            throw StartFailure(.failed, "there is no '\(file.path)': give a checkout of Millrace to --repository")
        }
        return file
    }

    /// The arguments of `env` that start Python with the client, and with these further folders of the checkout.
    func python(with folders: [String] = []) throws -> [String] {
        guard let python = InstalledProgram("python3") else {
            throw StartFailure(.failed, "there is no python3 on the PATH: install it")
        }
        let paths: [String] = (["Sources/Client/Python"] + folders).map { "\(repository)/\($0)" }
        return ["PYTHONPATH=\(paths.joined(separator: ":"))", python.url.path, "-B"]
    }
}
