import KVEtcdMessages

/// Operations on keys. A put, a deletion and a range are transactions of one operation.
extension Namespace {
  /// A transaction while it is carried out.
  private struct Progress {
    /// The results of its comparisons and of nested ones, in the order in which they are needed.
    var verdicts: ArraySlice<Bool> = []
    /// The operations that these lead to, without transactions.
    var steps: [RequestOp] = []
    /// The answers to the ranges that name a revision, in their order.
    var earlierRanges: ArraySlice<RangeResponse> = []
    var changeCount: Int = 0
    /// The bytes that its answer may still have.
    var room: Int = EtcdLimits.answerBytesMax
  }

  /// Changes nothing if it throws. All its changes have one revision.
  mutating func perform(_ operation: RequestOp) throws(EtcdError) -> NamespaceResult.Outcome {
    var progress: Progress = Progress()
    if let request = operation.range {
      try check(request)
      return try page(of: request, count: nil).outcome
    }
    // All comparisons see the state before the first change.
    plan(operation, &progress)
    for put in progress.steps.compactMap(\.put) { try check(put) }
    for request in progress.steps.compactMap(\.range) { try check(request) }
    // These come first, because a large deletion leaves no history.
    for request in progress.steps.compactMap(\.range) where request.revision > 0 {
      let found: RangeResponse = try range(request, at: revision, room: &progress.room)
      progress.earlierRanges.append(found)
    }
    // After that only a long answer can fail. A copy makes each change slower, so it is only kept
    // if that is possible.
    let putBytes: Int = progress.steps.reduce(0) {
      $0 + ($1.put.map { $0.key.count + $0.value.count } ?? 0)
    }
    let limits: EtcdRequestLimits =
      putBytes > EtcdRequestLimits.standard.bytesMax ? .highest : .standard
    let mayOutgrow: Bool =
      progress.steps.count > 1
      && bytes > (EtcdLimits.answerBytesMax / progress.steps.count) - limits.bytesMax
    let savepoint: Namespace? = mayOutgrow ? self : nil
    let response: ResponseOp
    do {
      response = try execute(operation, &progress)
    } catch {
      if let savepoint { self = savepoint }
      throw error
    }
    if progress.changeCount > 0 { head.revision &+= 1 }
    return .response(response.withoutHeader)
  }

  private func plan(_ operation: RequestOp, _ progress: inout Progress) {
    guard let txn = operation.txn else { return progress.steps.append(operation) }
    let verdict: Bool = txn.comparisons.allSatisfy(holds)
    progress.verdicts.append(verdict)
    for next in verdict ? txn.success : txn.failure { plan(next, &progress) }
  }

  func check(_ request: RangeRequest) throws(EtcdError) {
    if request.revision > revision { throw .futureRevision }
    if request.revision > 0, request.revision < head.compacted { throw .compacted }
  }

  private func check(_ put: PutRequest) throws(EtcdError) {
    if put.keepsValue || put.keepsLease, content(of: row(.keys, put.key)) == nil {
      throw .keyNotFound
    }
    if put.lease != 0, lease(put.lease) == nil { throw .leaseNotFound }
  }

  private mutating func execute(_ operation: RequestOp, _ progress: inout Progress)
    throws(EtcdError) -> ResponseOp
  {
    var response: ResponseOp = ResponseOp()
    if let request = operation.range {
      let header: ResponseHeader = header(progress)
      response.range =
        request.revision > 0
        ? progress.earlierRanges.removeFirst()
        : try range(request, at: header.revision, room: &progress.room)
      response.range?.header = header
    } else if let request = operation.put {
      response.put = try put(request, &progress)
    } else if let request = operation.deleteRange {
      response.deleteRange = try delete(request, &progress)
    } else if let request = operation.txn {
      var txn: TxnResponse = TxnResponse()
      txn.hasSucceeded = progress.verdicts.removeFirst()
      for next in txn.hasSucceeded ? request.success : request.failure {
        txn.responses.append(try execute(next, &progress))
      }
      txn.header = header(progress)
      response.txn = txn
    }
    return response
  }

  private func header(_ progress: Progress) -> ResponseHeader {
    var header: ResponseHeader = ResponseHeader()
    header.revision = revision &+ (progress.changeCount > 0 ? 1 : 0)
    return header
  }

  private mutating func put(_ request: PutRequest, _ progress: inout Progress) throws(EtcdError)
    -> PutResponse
  {
    let old: KeyValue? = message(of: request.key)
    var response: PutResponse = PutResponse()
    if request.wantsPrevious, let old {
      progress.room -= old.key.count + old.value.count
      guard progress.room >= 0 else { throw .answerTooLarge(limit: EtcdLimits.answerBytesMax) }
      response.previous = old
    }
    var new: KeyValue = old ?? KeyValue()
    (new.modified, new.version) = (revision &+ 1, new.version &+ 1)
    if old == nil { new.created = new.modified }
    if !request.keepsValue { new.value = request.value }
    if !request.keepsLease { new.lease = request.lease }
    change(request.key, to: new, number: progress.changeCount)
    progress.changeCount += 1
    response.header = header(progress)
    return response
  }

  private mutating func delete(_ request: DeleteRangeRequest, _ progress: inout Progress)
    throws(EtcdError) -> DeleteRangeResponse
  {
    var response: DeleteRangeResponse = DeleteRangeResponse()
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    var historyBytes: Int = 0
    forEachKey(in: span) { record in
      historyBytes += record.historyBytes
      if request.wantsPrevious { progress.room -= record.bytes() }
      return progress.room >= 0
    }
    guard progress.room >= 0 else { throw .answerTooLarge(limit: EtcdLimits.answerBytesMax) }
    if request.wantsPrevious {
      forEachKey(in: span) { record in
        response.previous.append(record.message())
        return true
      }
    }
    let isRecorded: Bool = takeHistoryRoom(historyBytes)
    let count: Int = deleteKeys(number: isRecorded ? progress.changeCount : nil) {
      namespace, most in
      var keys: [[UInt8]] = []
      namespace.forEachKey(in: span) { record in
        keys.append(Array(record.key))
        return keys.count < most
      }
      return keys
    }
    progress.changeCount += count
    (response.count, response.header) = (Int64(count), header(progress))
    return response
  }
}

extension ResponseOp {
  /// The response to a request outside of a transaction, whose header the client's node adds.
  fileprivate var withoutHeader: [UInt8] {
    var copy: ResponseOp = self
    copy.put?.header = nil
    copy.deleteRange?.header = nil
    copy.txn?.header = nil
    return copy.put?.protobuf ?? copy.deleteRange?.protobuf ?? copy.txn?.protobuf ?? []
  }
}
