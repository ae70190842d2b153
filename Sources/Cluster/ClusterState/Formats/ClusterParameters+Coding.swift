import MillraceBasics

extension ClusterParameters {
    func encode(into writer: inout ByteWriter) {
        for value in [rho, horizon, grace, minimumSlack, slackDivisor] { writer.write(value) }
        writer.write(UInt32(boundsPerRange))
        writer.write(UInt32(bucketsPerRange))
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        rho = try reader.read()
        horizon = try reader.read()
        grace = try reader.read()
        minimumSlack = try reader.read()
        slackDivisor = try reader.read()
        boundsPerRange = Int(try reader.read(UInt32.self))
        bucketsPerRange = Int(try reader.read(UInt32.self))
        do { try validate() } catch { throw DecodingFailure(error.description) }
    }
}
