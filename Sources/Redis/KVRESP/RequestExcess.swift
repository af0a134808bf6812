/// Why a request was skipped: it is longer than a server accepts, always or at the moment.
package enum RequestExcess: Hashable, Sendable {
  /// An argument has more than `max` bytes.
  case argument(bytes: Int, max: Int)
  /// All arguments together have more, where each counts
  /// ``RequestLimits/argumentUpkeepBytes`` more.
  case request(max: Int)
  /// The server had no memory for the rest of the request.
  case memory

  /// The answer, without `-` and line end.
  package var reply: String {
    switch self {
    case .argument(let bytes, let max):
      "ERR an argument has \(bytes) bytes, and this server accepts at most \(max). Nothing was "
        + "changed"
    case .request(let max):
      "ERR the arguments have more than \(max) bytes together: send the command in parts. Nothing "
        + "was changed"
    case .memory:
      "OOM this server has too little memory for such a large request at the moment. Nothing was "
        + "changed; try again, or send less at a time"
    }
  }
}
