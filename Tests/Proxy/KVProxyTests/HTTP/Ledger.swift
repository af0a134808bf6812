import KVBalancing

/// A request of a simulated client, with a number of its own as its path.
struct SimulatedRequest {
  let number: Int
  var method = "GET"
  /// Of a body that says the number so often.
  var repetitions = 0

  static func body(_ number: Int, _ repetitions: Int) -> String {
    String(repeating: "\(number) ", count: repetitions)
  }

  /// May be asked twice, and fits into what the proxy keeps for that.
  var isRepeatable: Bool { !["POST", "PATCH"].contains(method) }
}

/// What became of each request, and what must not have happened.
final class Ledger {
  enum Fate: Equatable {
    case answered(by: String)
    /// The proxy answered itself.
    case refused(Int)
    /// The response had no end.
    case brokenOff
    /// The client did not wait for it.
    case left
  }

  private struct Entry {
    let request: SimulatedRequest
    /// Backends that read its head.
    var seen = 0
    /// A backend began an answer that is none, so that another must not be asked.
    var isSpoiled = false
    var fate: Fate?
  }

  /// There is always a backend that does nothing wrong, and no more of them than are tried.
  var hasRefuge = true
  private var entries: [Entry] = []
  private(set) var problems: [String] = []
  private(set) var settled = 0

  func add(_ method: String = "GET", repetitions: Int = 0) -> SimulatedRequest {
    let request = SimulatedRequest(
      number: entries.count, method: method, repetitions: repetitions)
    entries.append(Entry(request: request))
    return request
  }

  func note(_ problem: String) { problems.append(problem) }

  func request(_ number: Int) -> SimulatedRequest? {
    entries.indices.contains(number) ? entries[number].request : nil
  }

  func saw(_ number: Int) {
    entries[number].seen += 1
    if entries[number].seen > 1, !entries[number].request.isRepeatable {
      note("\(number): a \(entries[number].request.method) came to backends twice")
    }
  }

  func spoil(_ number: Int) { entries[number].isSpoiled = true }

  /// Whether a backend has seen it.
  func wasSeen(_ number: Int) -> Bool { entries[number].seen > 0 }

  func settle(_ number: Int, _ fate: Fate) {
    let entry = entries[number]
    if entry.fate != nil { note("\(number): two answers") }
    entries[number].fate = fate
    settled += 1
    switch fate {
    case .answered, .left: return
    case .brokenOff where entry.isSpoiled: return
    case .refused(503) where entry.seen == 0 && !hasRefuge: return
    case .refused(502), .refused(504):
      if !hasRefuge || entry.isSpoiled || !entry.request.isRepeatable { return }
    case .refused, .brokenOff: break
    }
    note("\(number): \(entry.request.method) \(fate), seen by \(entry.seen)")
  }

  /// Which backends answered the requests from that number on, in their order.
  func answerers(from first: Int) -> [String] {
    entries[first...].compactMap { entry in
      if case .answered(let backend) = entry.fate { backend } else { nil }
    }
  }

  var count: Int { entries.count }
}
