/// What a request is for: `/path?query`, the same after `http://host`, or `*` for the server itself
/// (RFC 9112, section 3.2).
package struct HTTPTarget: Equatable, Sendable {
  /// Contains the target, for example a whole head.
  private let source: [UInt8]
  private let parts: Parts

  /// Where a valid target stands, and its parts.
  struct Parts: Sendable {
    fileprivate let all: Range<Int>
    fileprivate let authority: Range<Int>?
    fileprivate let path: Range<Int>
    fileprivate let queryStart: Int?
  }

  /// Throws 400 for anything else.
  package init(_ text: String) throws(HTTPError) { try self.init(Array(text.utf8)) }

  package init(_ bytes: [UInt8]) throws(HTTPError) {
    self.init(try Parts(bytes.indices, of: bytes), in: bytes)
  }

  /// - Parameter source: the array of the parts.
  init(_ parts: Parts, in source: [UInt8]) {
    self.source = source
    self.parts = parts
  }

  package static func == (left: Self, right: Self) -> Bool {
    left.source[left.parts.all] == right.source[right.parts.all]
  }

  /// As it came, and as it is sent.
  package var bytes: [UInt8] { Array(source[parts.all]) }

  /// Where the target stands in ``source``.
  func withBytes<Result>(_ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
    source.withUnsafeBufferPointer { body(UnsafeBufferPointer(rebasing: $0[parts.all])) }
  }

  /// Host and port of a target that names them, which count instead of `Host`.
  package var authority: ArraySlice<UInt8>? { parts.authority.map { source[$0] } }

  /// As it came, without the query; empty if an address ends with the host.
  package var path: ArraySlice<UInt8> { source[parts.path] }

  /// As it came, what follows the first `?`.
  package var query: ArraySlice<UInt8>? {
    parts.queryStart.map { source[$0..<parts.all.upperBound] }
  }

  /// The target without scheme and host, as a server that is no proxy gets it.
  package func originForm(for method: String) -> HTTPTarget {
    guard parts.authority != nil else { return self }
    let isForServer = method == "OPTIONS" && path.isEmpty && query == nil
    let start: [UInt8] = path.isEmpty ? [isForServer ? UInt8(ascii: "*") : Self.slash] : []
    let origin = start + source[parts.path.lowerBound..<parts.all.upperBound]
    return HTTPTarget(Parts(origin: origin), in: origin)
  }

  fileprivate static let slash = UInt8(ascii: "/")
  fileprivate static let question = UInt8(ascii: "?")
  fileprivate static func isSame(_ left: UInt8, _ right: UInt8) -> Bool { left.lowercased == right }
  fileprivate static let schemes = [Array("http://".utf8), Array("https://".utf8)]

  /// Whether this is a host, with or without a port, as in `Host` (RFC 3986, section 3.2.2).
  static func isAuthority(_ bytes: ArraySlice<UInt8>) -> Bool {
    bytes.withUnsafeBufferPointer { bytes in
      var place = 0
      if bytes.first == UInt8(ascii: "[") {
        place = 1
        while place < bytes.count, bytes[place].isOfAddress { place += 1 }
        guard place > 1, place < bytes.count, bytes[place] == UInt8(ascii: "]") else {
          return false
        }
        place += 1
      } else {
        while place < bytes.count, isOfHostName(bytes[place]) { place += 1 }
        guard place > 0 else { return false }
      }
      if place == bytes.count { return true }
      guard bytes[place] == UInt8(ascii: ":") else { return false }
      return bytes[(place + 1)...].allSatisfy(\.isDigit)
    }
  }

  private static func isOfHostName(_ byte: UInt8) -> Bool {
    switch byte {
    // Digits and letters; then ! $ % & ' ( ) * + , - . ; = _ ~
    case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
    case 0x21, 0x24...0x2E, 0x3B, 0x3D, 0x5F, 0x7E: true
    default: false
    }
  }
}

extension HTTPTarget.Parts {
  /// Finds the parts of a target. Throws 400 if it is not valid.
  init(_ all: Range<Int>, of bytes: [UInt8]) throws(HTTPError) {
    var question = all.upperBound
    let isClean = bytes.withUnsafeBufferPointer { bytes in
      for place in all {
        let byte = bytes[place]
        if byte <= 0x20 || byte == 0x7F || byte == UInt8(ascii: "#") { return false }
        if byte == HTTPTarget.question, question == all.upperBound { question = place }
      }
      return true
    }
    guard isClean else {
      throw .badRequest("badTarget", "the target has a fragment or a control character")
    }
    self.all = all
    queryStart = question < all.upperBound ? question + 1 : nil
    if let first = all.first, bytes[first] == HTTPTarget.slash || bytes[all] == [UInt8(ascii: "*")]
    {
      authority = nil
      path = first..<question
      return
    }
    let host = HTTPTarget.schemes.first { bytes[all].starts(with: $0, by: HTTPTarget.isSame) }
    guard let host = host.map({ all.lowerBound + $0.count }) else {
      throw .badRequest("badTarget", "the target is neither a path nor an http address")
    }
    let end = bytes[host..<question].firstIndex(of: HTTPTarget.slash) ?? question
    guard end > host, HTTPTarget.isAuthority(bytes[host..<end]) else {
      throw .badRequest("badTarget", "the target contains no valid host")
    }
    authority = host..<end
    path = end..<question
  }

  /// All of an array that is known to be a valid path with its query, or `*`.
  fileprivate init(origin: [UInt8]) {
    let question = origin.firstIndex(of: HTTPTarget.question)
    all = origin.indices
    authority = nil
    path = 0..<(question ?? origin.count)
    queryStart = question.map { $0 + 1 }
  }

  /// The same parts where `count` bytes before them are gone.
  init(_ parts: Self, before count: Int) {
    func moved(_ range: Range<Int>) -> Range<Int> {
      range.lowerBound - count..<range.upperBound - count
    }
    all = moved(parts.all)
    authority = parts.authority.map(moved)
    path = moved(parts.path)
    queryStart = parts.queryStart.map { $0 - count }
  }
}
