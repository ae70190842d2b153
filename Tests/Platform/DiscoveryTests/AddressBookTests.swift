import MillraceBasics
import Testing

@testable import MillraceDiscovery

/// A list of addresses, while host names appear and disappear.
@Suite struct AddressBookTests {
    private static func node(_ host: String) -> Address { Address(host: host, port: 7201) }
    private static let failure = Result<[Address], DiscoveryError>.failure(
        DiscoveryError("the name 'b' cannot be looked up"))

    @Test func aNameThatFailsKeepsItsLastAddressesAndHindersNobody() {
        var book = AddressBook()
        book.setNames([Self.node("a"), Self.node("b")])
        var hasChanged = book.lookedUp(Self.node("b"), Self.failure)
        #expect(hasChanged)
        #expect(book.addresses.isEmpty && book.trouble == "the name 'b' cannot be looked up")
        book.lookedUp(Self.node("a"), .success([Self.node("10.0.0.1")]))
        #expect(book.addresses == [Self.node("10.0.0.1")])

        hasChanged = book.lookedUp(Self.node("b"), .success([Self.node("10.0.0.2")]))
        #expect(hasChanged && book.trouble == nil)
        hasChanged = book.lookedUp(Self.node("b"), Self.failure)
        #expect(hasChanged)
        // Each change is reported once.
        hasChanged = book.lookedUp(Self.node("b"), Self.failure)
        #expect(!hasChanged)
        #expect(book.addresses == [Self.node("10.0.0.1"), Self.node("10.0.0.2")])
    }

    /// A name was removed from the file while it was being looked up.
    @Test func removedNamesAreForgotten() {
        var book = AddressBook()
        book.setNames([Self.node("a"), Self.node("b"), Self.node("a")])
        #expect(book.names.count == 2)
        for name in ["a", "b"] { book.lookedUp(Self.node(name), .success([Self.node("10.0.0.\(name)")])) }
        book.setNames([Self.node("b")])
        book.lookedUp(Self.node("a"), .success([Self.node("10.0.0.9")]))
        #expect(book.addresses == [Self.node("10.0.0.b")])
    }

    @Test func itsSizeIsLimited() {
        var book = AddressBook()
        book.setNames((0..<AddressBook.maximumNames).map { Self.node("\($0)") })
        #expect(book.names.count == AddressBook.maximumNames)
        book.setNames((0...AddressBook.maximumNames).map { Self.node("\($0)") })
        #expect(book.names.count == AddressBook.maximumNames)
        let one = Self.node("0")
        for count in [AddressBook.maximumAddressesOfOneName, AddressBook.maximumAddressesOfOneName + 1] {
            book.lookedUp(one, .success((0..<count).map { Self.node("10.0.0.\($0)") }))
            #expect(book.addresses.count == AddressBook.maximumAddressesOfOneName)
        }
    }
}
