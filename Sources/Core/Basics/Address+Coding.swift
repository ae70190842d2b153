extension ByteWriter {
    public mutating func write(_ address: Address) {
        write(address.host)
        write(UInt16(address.port))
    }
}

extension ByteReader {
    /// Reads a listening address. Throws if nothing could listen there.
    public mutating func readAddress() throws(DecodingFailure) -> Address {
        let address = Address(
            host: try readString(limit: Address.maximumHostBytes), port: Int(try read(UInt16.self)))
        guard !address.host.isEmpty, address.port > 0 else {
            throw DecodingFailure("'\(address)' is not an address that can be reached")
        }
        return address
    }
}
