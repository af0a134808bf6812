import KVEtcdMessages

/// A long range, which is read in pages at one revision.
struct PagedRange: Sendable {
  enum Step {
    case ask(RangeRequest)
    case done([UInt8], revision: Int64)
  }

  /// How often a range at the present revision begins again because that was compacted meanwhile.
  private static let restartsMax: Int = 3

  private let request: RangeRequest
  private var restarts: Int = 0
  /// What the first page has told.
  private var first: (revision: Int64, count: Int64)?
  /// The keys so far, as fields of the response.
  private var fields: [UInt8] = []
  private var keyCount: Int64 = 0

  init(_ request: RangeRequest) { self.request = request }

  var bytes: Int { fields.count }

  mutating func take(_ result: NamespaceResult) throws(EtcdError) -> Step {
    var page: RangeResponse
    var nextKey: [UInt8]?
    switch result.outcome {
    case .page(let bytes, let next): (page, nextKey) = (try RangeResponse(protobuf: bytes), next)
    case .response(let bytes): page = try RangeResponse(protobuf: bytes)
    case .failure(.compacted) where request.revision <= 0 && restarts < Self.restartsMax:
      (first, fields, keyCount, restarts) = (nil, [], 0, restarts + 1)
      return .ask(request)
    case .failure(let error): throw error
    case .events, .compacted, .later: throw EtcdError(.internal, "shardkv: this is no page")
    }
    let (revision, count): (Int64, Int64) = first ?? (result.revision, page.count)
    (first, keyCount) = ((revision, count), keyCount + Int64(page.keys.count))
    page.count = nextKey == nil ? count : 0
    fields += page.protobuf
    guard fields.count <= EtcdLimits.rangeBytesMax else {
      throw .answerTooLarge(limit: EtcdLimits.rangeBytesMax)
    }
    guard let nextKey else { return .done(fields, revision: revision) }
    var rest: RangeRequest = request
    rest.key = nextKey
    if request.revision <= 0 { rest.revision = revision }
    if request.limit > 0 { rest.limit -= keyCount }
    return .ask(rest)
  }
}
