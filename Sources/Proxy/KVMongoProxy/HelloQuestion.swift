import KVBalancing
import KVJSON
import KVProxy

/// A health check by `hello`. A mongos is healthy if it serves, any other server if it accepts
/// writes.
package struct HelloQuestion: HealthQuestion {
  private static let answerBytesMax = 64 << 10

  private var bytes: [UInt8] = []

  package init(_ settings: CheckSettings) {}

  package static func name(_ settings: CheckSettings) -> String { "hello" }

  package static func request(_ settings: CheckSettings, to address: BackendAddress) -> [UInt8] {
    guard let version = settings.proxyHeader else { return hello(isLoadBalanced: false) }
    // A mongos that requires the PROXY header serves only clients with `loadBalanced: true`.
    return ProxyHeader.ofOwnConnection(version) + hello(isLoadBalanced: true)
  }

  private static func hello(isLoadBalanced: Bool) -> [UInt8] {
    var document: [UInt8] = [0, 0, 0, 0, 0x10] + Array("hello\0".utf8) + [1, 0, 0, 0]
    if isLoadBalanced { document += [0x08] + Array("loadBalanced\0".utf8) + [1] }
    document += [0x02] + Array("$db\0".utf8) + [6, 0, 0, 0] + Array("admin\0".utf8) + [0]
    document.set(UInt32(document.count), at: 0)
    var message = [UInt8](repeating: 0, count: 21) + document
    message.set(UInt32(message.count), at: 0)
    message.set(1, at: 4)
    message.set(UInt32(MongoMessage.Operation.message.rawValue), at: 12)
    return message
  }

  package mutating func receive(_ more: [UInt8]) -> HealthFinding? {
    bytes += more
    guard bytes.count >= MongoMessage.headerBytes else { return nil }
    guard let message = MongoMessage(bytes), message.length <= Self.answerBytesMax else {
      return .failure("its response is not a MongoDB message")
    }
    guard bytes.count >= message.length else { return nil }
    guard let answer = message.document(in: bytes) else {
      return .failure("its response cannot be read")
    }
    guard answer.isTrue("ok") else {
      return .failure(
        answer.text("errmsg").map { "it responded: \(shown(Array($0.utf8)))" }
          ?? "it refused the command hello")
    }
    return answer.isTrue("isWritablePrimary") ? .well : .failure("it does not accept writes")
  }

  package mutating func closed(_ reason: String) -> HealthFinding { .failure(reason) }
}
