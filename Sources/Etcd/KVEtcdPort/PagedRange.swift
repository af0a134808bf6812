import KVEtcdMessages

/// A long range, which is read in pages at one revision and passed on page by page. A message of
/// gRPC begins with its length, so the first page waits until the others are measured.
struct PagedRange: Sendable {
  enum Step {
    /// Ask for ``PagedRange/operation``.
    case ask
    /// Fields of the response. The first ones come with its revision and its length without a
    /// header.
    case send([UInt8], first: (revision: Int64, length: Int)?, isLast: Bool)
  }

  private enum Stage: Sendable {
    case first, measuring, sending
  }

  /// How often a range at the present revision begins again because that was compacted meanwhile.
  private static let restartsMax: Int = 3

  let request: RangeRequest
  private var stage: Stage = .first
  private var restarts: Int = 0
  /// A leader below feature level 7 cannot measure, so the pages are read twice.
  private var readsTwice = false
  /// What is left to measure or to send, and all that follows the first page.
  private var rest: RangeRequest
  private var afterFirst: RangeRequest
  private var firstPage: [UInt8] = []
  private var revision: Int64 = 0
  /// The fields after the keys.
  private var tail = RangeResponse()
  /// The bytes of the keys after the first page that are measured and not sent.
  private var bytesLeft = 0

  init(_ request: RangeRequest) { (self.request, rest, afterFirst) = (request, request, request) }

  var bytes: Int { firstPage.count }
  var operation: NamespaceOperation {
    stage == .measuring && !readsTwice ? .size(rest) : .range(rest)
  }

  /// Takes the result of ``operation``.
  mutating func take(_ result: NamespaceResult) throws(EtcdError) -> Step {
    switch result.outcome {
    case .page(let bytes, let next): return try take(bytes, next: next, at: result.revision)
    case .response(let bytes): return try take(bytes, next: nil, at: result.revision)
    case .failure(.needsLargeNamespaces) where !readsTwice: readsTwice = true
    case .failure(.compacted)
    where stage == .measuring && request.revision <= 0 && restarts < Self.restartsMax:
      (stage, rest, firstPage, bytesLeft, restarts) = (.first, request, [], 0, restarts + 1)
    case .failure(let error): throw error
    case .events, .fragment, .compacted, .later: throw .unexpectedAnswer
    }
    return .ask
  }

  private mutating func take(_ page: [UInt8], next: [UInt8]?, at present: Int64) throws(EtcdError)
    -> Step
  {
    let (size, count): (RangeSize, Int64) =
      stage == .measuring && !readsTwice
      ? (try RangeSize(protobuf: page), 0) : try Self.measure(page)
    guard 0...Int64(EtcdLimits.rangeBytesMax) ~= size.bytes else { throw Self.tooLarge }
    if let next { rest.key = next }
    if request.limit > 0 { rest.limit &-= size.keyCount }
    switch stage {
    case .first:
      if next == nil { return .send(page, first: (present, page.count), isLast: true) }
      if request.revision <= 0 { rest.revision = present }
      (stage, afterFirst, revision, tail.count) = (.measuring, rest, present, count)
      firstPage = Array(page.prefix(Int(size.bytes)))
      return .ask
    case .measuring:
      (bytesLeft, tail.hasMore) = (bytesLeft + Int(size.bytes), size.hasMore)
      let length: Int = firstPage.count + bytesLeft + tail.protobuf.count
      // A header has less than 64 bytes.
      guard length + 64 <= EtcdLimits.rangeBytesMax else { throw Self.tooLarge }
      if next != nil { return .ask }
      (stage, rest) = (.sending, afterFirst)
      return .send(exchange(&firstPage, with: []), first: (revision, length), isLast: false)
    case .sending:
      bytesLeft -= Int(size.bytes)
      guard next == nil ? bytesLeft == 0 : bytesLeft > 0 else { throw .unexpectedAnswer }
      let keys: [UInt8] = Array(page.prefix(Int(size.bytes)))
      return .send(next == nil ? keys + tail.protobuf : keys, first: nil, isLast: next == nil)
    }
  }

  private static let tooLarge: EtcdError = .answerTooLarge(limit: EtcdLimits.rangeBytesMax)

  /// The keys at the beginning of a page, and its field `count`.
  private static func measure(_ page: [UInt8]) throws(EtcdError) -> (RangeSize, count: Int64) {
    var (reader, size): (ProtobufReader, RangeSize) = (ProtobufReader(page), RangeSize())
    while case (2, .delimited(let key))? = try reader.next() {
      (size.keyCount, size.bytes) = (size.keyCount + 1, Int64(key.upperBound))
    }
    let tail = try RangeResponse(protobuf: Array(page.dropFirst(Int(size.bytes))))
    size.hasMore = tail.hasMore
    return (size, tail.count)
  }
}
