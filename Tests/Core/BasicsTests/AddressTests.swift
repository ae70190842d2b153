import MillraceBasics
import Testing

struct AddressTests {
    @Test(arguments: ["127.0.0.1", "127.255.3.0", "127.1", "::1", "localhost"])
    func loopback(host: String) { #expect(Address(host: host, port: 1).isLoopback) }

    @Test(
        "A name is not a loopback address, however it begins",
        arguments: [
            "127.example.com", "127.0.0.1.example.com", "127.0.0.1.", "127.0.0.1.1", "127.0.0.256", "127.0.0.08",
            "127.0.0.+1", "127.", "127", "1270.0.0.1", "128.0.0.1", "0.0.0.0", "::", "localhost.example.com",
        ])
    func names(host: String) { #expect(!Address(host: host, port: 1).isLoopback) }
}
