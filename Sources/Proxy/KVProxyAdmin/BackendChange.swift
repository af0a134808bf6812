import KVBalancing
import KVHTTP
import KVProxy

/// A change of a backend by an operator.
struct BackendChange: Sendable {
  /// The changes, as named by the last part of the path.
  enum Name: String, Sendable {
    case drain
    case enable
    /// Sets the weight to the number in the body.
    case weight
  }

  let address: BackendAddress
  /// The order for the workers.
  let order: BackendOrder
  /// The change in words, for the log.
  let words: String

  /// Throws 400 for an invalid weight.
  init(_ address: BackendAddress, _ name: Name, body: [UInt8]) throws(HTTPError) {
    self.address = address
    switch name {
    case .drain: (order, words) = (.enabled(address, false), "drains \(address)")
    case .enable: (order, words) = (.enabled(address, true), "enables \(address)")
    case .weight:
      let text = String(decoding: body, as: UTF8.self).filter { !$0.isWhitespace }
      guard let weight = UInt16(text) else {
        throw HTTPError(
          status: 400, code: "badWeight",
          message: "the body must be the weight, a number from 0 to 65535")
      }
      order = .weight(address, weight)
      words = "sets the weight of \(address) to \(weight)"
    }
  }
}
