import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf

/// `ServerReflection`: tells tools which services there are, and what their messages look like.
enum Reflection {
    /// All files, in the order in which they import each other.
    private static let files = FileDescriptors.all.file
    /// Encoded only once, because anybody may ask for them.
    fileprivate static let encoded = Dictionary(
        uniqueKeysWithValues: files.compactMap { file in (try? file.serializedData()).map { (file.name, $0) } })

    static func answer(_ request: ServerReflectionRequest) -> ServerReflectionResponse {
        var response = ServerReflectionResponse()
        response.validHost = request.host
        response.originalRequest = request
        switch request.messageRequest {
        case .listServices:
            response.listServicesResponse.service = Method.services.map { name in
                var service = ServiceResponse()
                service.name = name
                return service
            }
        case .fileByFilename(let name) where name.hasTooManyMarks,
            .fileContainingSymbol(let name) where name.hasTooManyMarks:
            response.set(nil)
        case .fileByFilename(let name): response.set(files.first { $0.name == name })
        case .fileContainingSymbol(let symbol): response.set(files.first { $0.declares(symbol) })
        case .fileContainingExtension, .allExtensionNumbersOfType, nil: response.set(nil)
        }
        return response
    }
}

extension ServerReflectionResponse {
    fileprivate mutating func set(_ file: Google_Protobuf_FileDescriptorProto?) {
        guard let file else {
            errorResponse.errorCode = Int32(CallFailure.Code.notFound.rawValue)
            errorResponse.errorMessage = "there is no such file, symbol or extension"
            return
        }
        // Encoding only fails if a required field is missing, and there are none.
        if let bytes = Reflection.encoded[file.name] { fileDescriptorResponse.fileDescriptorProto = [bytes] }
    }
}

extension Google_Protobuf_FileDescriptorProto {
    /// Whether a service, a method, a message, a field or an enumeration with this full name is in the file.
    fileprivate func declares(_ symbol: String) -> Bool {
        guard symbol.hasPrefix(package + ".") else { return false }
        let path = symbol.dropFirst(package.count + 1).split(separator: ".").map(String.init)
        guard let first = path.first else { return false }
        if let service = service.first(where: { $0.name == first }) {
            return path.count == 1 || path.count == 2 && service.method.contains { $0.name == path[1] }
        }
        return enumType.contains { $0.name == first } && path.count == 1
            || messageType.contains { $0.name == first && $0.declares(path.dropFirst()) }
    }
}

extension Google_Protobuf_DescriptorProto {
    /// Whether the message contains this path; an empty one is the message itself.
    fileprivate func declares(_ path: ArraySlice<String>) -> Bool {
        guard let first = path.first else { return true }
        return nestedType.contains { $0.name == first && $0.declares(path.dropFirst()) }
            || path.count == 1 && (enumType.contains { $0.name == first } || field.contains { $0.name == first })
    }
}
