import Foundation
import PeerSecurity

/// Reads the file of `--secret-file`.
func readSecrets(_ file: String) throws(StartFailure) -> [ClusterSecret] {
    guard let data = FileManager.default.contents(atPath: file) else {
        throw StartFailure(
            .configuration, "cannot read the secret file '\(file)': check the path and who may read it")
    }
    do {
        return try ClusterSecret.read(String(decoding: data, as: UTF8.self))
    } catch {
        throw StartFailure(.configuration, "the secret file '\(file)' cannot be used: \(error)")
    }
}
