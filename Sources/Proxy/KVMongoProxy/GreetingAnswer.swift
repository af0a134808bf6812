import KVBalancing
import KVBasics
import KVChecksums

/// The answer to the first message of a driver with `loadBalanced: true`, as far as it has arrived.
/// The driver gives up without a `serviceId`, so one is added if the server does not send it.
struct GreetingAnswer {
  /// Longer answers pass unchanged.
  private static let bytesMax = 64 << 10

  private let field: [UInt8]
  /// The bytes so far.
  private(set) var bytes: [UInt8] = []

  init(from backend: BackendAddress) {
    field = [BSONDocument.Kind.objectID.rawValue] + Array("serviceId\0".utf8) + Self.id(of: backend)
  }

  /// Twelve bytes derived from the address, the same in every process.
  static func id(of backend: BackendAddress) -> [UInt8] {
    let text = Array(backend.text.utf8)
    var hash = StableHash()
    hash.add(text)
    var writer = ByteWriter(reserving: 12)
    writer.u64(hash.value)
    writer.u32(CRC32C.checksum(text))
    return writer.bytes
  }

  /// - Returns: the bytes for the client; `nil` until the answer is complete.
  mutating func receive(_ more: [UInt8]) -> [UInt8]? {
    bytes += more
    guard bytes.count >= MongoMessage.headerBytes else { return nil }
    guard let message = MongoMessage(bytes), message.length <= Self.bytesMax else { return bytes }
    guard bytes.count >= message.length else { return nil }
    if message.document(in: bytes)?.has("serviceId") == false {
      message.append(field, toDocumentIn: &bytes)
    }
    return bytes
  }
}
