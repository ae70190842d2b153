import MillraceClient

@main
struct Worker {
    static func main() async throws {
        let client = try MillraceClient(
            .init(nodes: .list([.hostname("127.0.0.1", port: 7201), .hostname("127.0.0.1", port: 7202)])))
        print("the client has not been started: \(client)")
    }
}
