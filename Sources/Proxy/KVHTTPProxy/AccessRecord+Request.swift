import KVHTTP
import KVProxy

extension AccessRecord {
  /// What the access log says about a request before it is answered.
  ///
  /// - Parameters:
  ///   - head: `nil` if it could not be read.
  ///   - address: the sender's address and port.
  ///   - speaksFor: see ``RoutedRequest/speaksFor``.
  init(_ head: HTTPRequestHead?, from address: String, speaksFor: String?) {
    self.init()
    client = speaksFor ?? address
    if speaksFor != nil { proxy = address }
    guard let head else { return }
    method = head.method
    target = String(decoding: head.target.bytes, as: UTF8.self)
    host = head.fields["Host"] ?? ""
  }
}

extension HTTPWorkerState {
  /// Records a request that the proxy has refused without choosing a backend.
  mutating func record(_ request: AccessRecord, refusedWith error: HTTPError) {
    guard settings.recordsRequests else { return }
    var record: AccessRecord = request
    (record.status, record.problem, record.detail) = (error.status, error.code, error.message)
    record.beganAt = now.wall
    effects.records.append(record)
  }
}
