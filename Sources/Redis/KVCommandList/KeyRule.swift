import KVRESP

/// The positions of keys among the arguments of a command: a key specification of Redis 7.0, as far
/// as it gives positions.
package struct KeyRule: Hashable, Sendable {
  package enum Begin: Hashable, Sendable {
    case place(Int)
    /// The first key follows this word, which is in upper case and searched for from this position
    /// on. A negative position counts from the end, and the search goes backwards.
    case word([UInt8], from: Int)
  }

  package enum Extent: Hashable, Sendable {
    /// The last key is so many arguments after the first; negative: counted from the end, where -1
    /// is the last argument.
    case range(last: Int, step: Int)
    /// The first half of the remaining arguments are keys.
    case half
    /// The first key follows the number of keys.
    case counted(step: Int)
  }

  package let begin: Begin
  package let extent: Extent

  package init(begin: Begin, extent: Extent) {
    self.begin = begin
    self.extent = extent
  }

  /// Reads positions such as `1..-1/2`, as `commands.txt` explains them.
  package init?(_ text: Substring) {
    let counted: [Substring] = text.split(separator: "#/")
    let ends = counted[0].split(separator: "..")
    let start = ends[0].split { $0 == "@" || $0 == "#" }
    guard let place = start.last.flatMap({ Int($0) }) else { return nil }
    begin = start.count == 1 ? .place(place) : .word(Array(start[0].utf8), from: place)
    if text.contains("#") {
      extent = .counted(step: counted.count > 1 ? Int(counted[1]) ?? 1 : 1)
    } else if ends.count == 1 {
      extent = .range(last: 0, step: 1)
    } else {
      let range = ends[1].split(separator: "/").map { Int($0) }
      extent = range[0].map { .range(last: $0, step: range.count > 1 ? range[1] ?? 1 : 1) } ?? .half
    }
  }

  /// The first key, the distance to the last one, and the step; `nil`: the positions depend on the
  /// content of the arguments.
  package var range: (first: Int, last: Int, step: Int)? {
    guard case .place(let first) = begin, case .range(let last, let step) = extent else {
      return nil
    }
    return (first, last, step)
  }

  /// The positions of the keys of a request; none if the request is incomplete.
  package func places(in request: RESPRequest) -> StrideTo<Int> {
    let none = stride(from: 0, to: 0, by: 1)
    guard let first = start(request) else { return none }
    switch extent {
    case .range(let last, let step):
      let end = last < 0 ? request.count + last : first + last
      return stride(from: first, to: min(end + 1, request.count), by: max(1, step))
    case .half: return stride(from: first, to: first + (request.count - first) / 2, by: 1)
    case .counted(let step):
      guard first < request.count,
        let count = strictInteger(request.bytes, in: request.range(first)), count > 0,
        count <= (request.count - first - 1) / step
      else { return none }
      return stride(from: first + 1, to: first + 1 + Int(count) * step, by: step)
    }
  }

  private func start(_ request: RESPRequest) -> Int? {
    switch begin {
    case .place(let place): return place > 0 ? place : nil
    case .word(let word, let from):
      var place = from < 0 ? request.count + from : from
      while place > 0, place < request.count {
        if request.isWord(word, at: place) { return place + 1 }
        place += from < 0 ? -1 : 1
      }
      return nil
    }
  }
}

extension RESPRequest {
  /// Whether an argument is this word, ignoring case. The word is in upper case.
  package func isWord(_ word: [UInt8], at place: Int) -> Bool {
    guard place < count, case let range = range(place), range.count == word.count else {
      return false
    }
    return zip(bytes[range], word).allSatisfy { $0 == $1 || $0 == asciiLowercased($1) }
  }
}
