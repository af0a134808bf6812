import KVBalancing
import KVHTTP
import KVProxy

/// A health check by one GET request.
package struct PageQuestion: HealthQuestion {
  /// How much of a response is read. A longer one counts by its beginning.
  static let answerBytesMax = 64 << 10

  /// The head alone may be as long as everything that is read.
  private static let limits = {
    var limits = HTTPLimits.standard
    limits.fieldBytesMax = answerBytesMax
    limits.fieldsMax = answerBytesMax
    return limits
  }()

  /// The statuses that mean that the backend is healthy.
  private let wellStatuses: Range<Int>
  private var parser = HTTPResponseParser(limits: limits)
  private var receivedBytes = 0
  private var isAnswered = false
  private let weightField: String?
  package private(set) var reportedWeight: String?

  package init(_ settings: CheckSettings) {
    // Many servers have no page at `/`, but a server that answers 404 is running.
    wellStatuses = settings.path == "/" ? 200..<500 : 200..<400
    weightField = settings.weightField
  }

  package static func name(_ settings: CheckSettings) -> String { "GET \(settings.path)" }

  /// The request, with the path percent-encoded where necessary.
  package static func request(_ settings: CheckSettings, to address: BackendAddress) -> [UInt8] {
    let path = settings.path
    var text = path.hasPrefix("/") ? "GET " : "GET /"
    for byte in path.utf8 {
      if byte > 0x20, byte < 0x7F, byte != UInt8(ascii: "#") {
        text.unicodeScalars.append(UnicodeScalar(byte))
      } else {
        text += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
      }
    }
    text += " HTTP/1.1\r\nHost: \(settings.host ?? address.text)\r\n"
    text += "User-Agent: shardkv-proxy\r\nConnection: close\r\n\r\n"
    return Array(text.utf8)
  }

  package mutating func receive(_ bytes: [UInt8]) -> HealthFinding? {
    receivedBytes += bytes.count
    parser.append(bytes)
    if let finding = read() { return finding }
    guard receivedBytes > Self.answerBytesMax else { return nil }
    return isAnswered ? .well : .failure("its response has no end")
  }

  package mutating func closed(_ reason: String) -> HealthFinding {
    guard receivedBytes > 0 else { return .failure(reason) }
    parser.finish()
    return read() ?? .failure(reason)
  }

  private mutating func read() -> HealthFinding? {
    do throws(HTTPError) {
      while let part = try parser.next() {
        switch part {
        case .head(let head) where !head.isInterim:
          guard wellStatuses ~= head.status else { return .failure("it answered \(head.status)") }
          isAnswered = true
          reportedWeight = weightField.flatMap { head.fields[$0] }
        case .head, .body: continue
        case .end: return .well
        }
      }
      return nil
    } catch {
      return .failure(error.message)
    }
  }
}
