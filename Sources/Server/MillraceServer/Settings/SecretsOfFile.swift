import MillracePeerSecurity
import MillraceRuleFiles

/// Reads the file of `--secret-file`.
func readSecrets(_ file: String) throws(StartFailure) -> [ClusterSecret] {
    do {
        return try ClusterSecret.read(TextFile(reading: file, maximumBytes: 1 << 20).text)
    } catch {
        throw StartFailure(.configuration, "the secret file '\(file)' cannot be used: \(error)")
    }
}
