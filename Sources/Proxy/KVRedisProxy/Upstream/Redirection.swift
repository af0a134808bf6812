import KVBalancing
import KVProxy

/// What a node's error asks the proxy to do.
enum Redirection: Hashable, Sendable {
  /// Use the slot's new owner, and remember it.
  case moved(slot: Int, BackendAddress)
  /// Send this command there, after ASKING.
  case ask(BackendAddress)
  /// Try again later: the node did not carry out the command.
  case later(RedirectKind)

  /// `nil`: the answer is for the client.
  /// - Parameters:
  ///   - error: a whole reply, beginning with `-`.
  ///   - node: the node that sent it.
  init?(_ error: some Collection<UInt8>, from node: BackendAddress) {
    let start = Array(error.prefix(Self.lineMax))
    if let passing = Self.passing.first(where: { start.starts(with: $0.word) }) {
      self = .later(passing.kind)
      return
    }
    guard start.starts(with: Self.moved) || start.starts(with: Self.ask) else { return nil }
    let words = String(decoding: start, as: UTF8.self).split { " \r\n".contains($0) }
    guard words.count >= 3, let slot = Int(words[1]), 0..<16_384 ~= slot,
      let address = BackendAddress(endpoint: words[2], of: node)
    else { return nil }
    self = words[0] == "-ASK" ? .ask(address) : .moved(slot: slot, address)
  }

  /// The answer `ERR outcome unknown` to a read, which can be tried again. `shardkv-server` carries
  /// out commands that arrive together in one step, reads among writes, and does not know the
  /// outcome if its leader is lost.
  init?(_ error: [UInt8], ofRead isRead: Bool) {
    guard isRead, error.starts(with: Self.unknown) else { return nil }
    self = .later(.tryagain)
  }

  private static let unknown = Array("-ERR outcome unknown".utf8)
  private static let lineMax = 512
  private static let moved = Array("-MOVED ".utf8)
  private static let ask = Array("-ASK ".utf8)
  /// A node that was a master until a moment ago refuses commands without keys as READONLY.
  private static let passing = [
    RedirectKind.tryagain, .clusterdown, .loading, .masterdown, .readonly,
  ].map { (word: Array("-\($0.rawValue.uppercased()) ".utf8), kind: $0) }

  var kind: RedirectKind {
    switch self {
    case .moved: .moved
    case .ask: .ask
    case .later(let kind): kind
    }
  }
}
