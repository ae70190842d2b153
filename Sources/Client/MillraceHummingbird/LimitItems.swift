/// The items of the field `RateLimit` or `RateLimit-Policy`. No name may repeat in them.
struct LimitItems {
    private var items: [String]

    /// A comma inside another program's string splits its item, but ``text`` joins the parts again.
    init(_ field: String?) { items = field?.split(separator: ",").map(String.init) ?? [] }

    /// Nil if there is no item.
    var text: String? { items.isEmpty ? nil : items.joined(separator: ",") }

    /// The parameter `r` of the item with this name.
    func remaining(of name: String) -> Int? {
        guard let index: Int = index(of: name) else { return nil }
        return items[index].split(separator: ";").first { $0.hasPrefix("r=") }.flatMap { Int($0.dropFirst(2)) }
    }

    mutating func add(_ item: String, named name: String, replacing: Bool) {
        let place: Int = index(of: name) ?? items.count
        let spaced: String = place == 0 ? item : " " + item
        if place == items.count {
            items.append(spaced)
        } else if replacing {
            items[place] = spaced
        }
    }

    private func index(of name: String) -> Int? {
        items.firstIndex { $0.drop { $0 == " " }.prefix { $0 != ";" } == "\"\(name)\"" }
    }
}
