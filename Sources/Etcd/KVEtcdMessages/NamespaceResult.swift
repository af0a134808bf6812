import KVBasics

/// The result of a ``NamespaceOperation``.
package struct NamespaceResult: Hashable, Sendable {
  /// Responses are etcd's messages without their headers.
  package enum Outcome: Hashable, Sendable {
    case response([UInt8])
    /// A ``RangeResponse`` with the keys before this one, which the range has, too.
    case page([UInt8], next: [UInt8])
    /// A ``WatchResponse`` with all requested events before this revision.
    case events([UInt8], next: Int64)
    /// The same with those among the first `skipped` changes of that revision, which has more.
    case fragment([UInt8], next: Int64, skipped: Int64)
    /// The requested events cannot be had; those from this revision on can.
    case compacted(Int64)
    case failure(EtcdError)
    /// It was not carried out, because those before it were long or slow. Send it again.
    case later
  }

  /// The revision of the namespace afterwards.
  package let revision: Int64
  package let outcome: Outcome

  package init(_ outcome: Outcome, at revision: Int64) {
    (self.outcome, self.revision) = (outcome, revision)
  }

  /// No further operation of a request is carried out after results of so many bytes.
  private static let sharedBytesMax: Int = 4 << 20

  /// No further operation of a request goes through keys after so many.
  private static let scannedKeysMax: Int = 32_768

  /// The results of a request's operations, in their order.
  /// - Parameter scans: for each operation, how many keys it goes through; empty: none.
  package static func all(
    of request: NamespaceRequest, scans: [Int], _ perform: (NamespaceOperation) -> NamespaceResult
  ) -> [NamespaceResult] {
    var (room, scanned): (Int, Int) = (sharedBytesMax, 0)
    return request.operations.enumerated().map { place, operation in
      let keys: Int = scans.isEmpty ? 0 : scans[place]
      guard room > 0, keys == 0 || scanned < scannedKeysMax else {
        return NamespaceResult(.later, at: 0)
      }
      scanned += keys
      let result: NamespaceResult = perform(operation)
      room -= result.messageBytes
      return result
    }
  }

  private var messageBytes: Int {
    switch outcome {
    case .response(let bytes), .page(let bytes, _), .events(let bytes, _),
      .fragment(let bytes, _, _):
      bytes.count
    case .compacted, .failure, .later: 0
    }
  }

  package static func encoded(_ results: [NamespaceResult]) -> [UInt8] {
    var writer: ByteWriter = ByteWriter(reserving: results.reduce(0) { $0 + $1.messageBytes + 12 })
    for result in results {
      writer.varint(UInt64(bitPattern: result.revision))
      switch result.outcome {
      case .response(let bytes):
        writer.u8(1)
        writer.blob(bytes)
      case .page(let bytes, let next):
        writer.u8(2)
        writer.blob(bytes)
        writer.blob(next)
      case .events(let bytes, let next):
        writer.u8(3)
        writer.blob(bytes)
        writer.varint(UInt64(bitPattern: next))
      case .compacted(let revision):
        writer.u8(4)
        writer.varint(UInt64(bitPattern: revision))
      case .failure(let error):
        writer.u8(5)
        writer.u8(error.code.rawValue)
        writer.text(error.message)
      case .later: writer.u8(6)
      case .fragment(let bytes, let next, let skipped):
        writer.u8(7)
        writer.blob(bytes)
        writer.varint(UInt64(bitPattern: next))
        writer.varint(UInt64(bitPattern: skipped))
      }
    }
    return writer.bytes
  }

  package static func decoded(_ bytes: [UInt8]) throws(ByteError) -> [NamespaceResult] {
    var reader: ByteReader = ByteReader(bytes)
    var results: [NamespaceResult] = []
    func revision() throws(ByteError) -> Int64 { Int64(bitPattern: try reader.varint("revision")) }
    while !reader.isAtEnd {
      let present: Int64 = try revision()
      let outcome: Outcome
      switch try reader.u8("kind of result") {
      case 1: outcome = .response(try reader.blob("response"))
      case 2: outcome = .page(try reader.blob("response"), next: try reader.blob("key"))
      case 3: outcome = .events(try reader.blob("events"), next: try revision())
      case 4: outcome = .compacted(try revision())
      case 5:
        let code: EtcdError.Code = EtcdError.Code(rawValue: try reader.u8("code")) ?? .internal
        outcome = .failure(EtcdError(code, try reader.text("error")))
      case 6: outcome = .later
      case 7:
        outcome = .fragment(
          try reader.blob("events"), next: try revision(), skipped: try revision())
      default: throw .newer(field: "kind of result", offset: reader.offset - 1)
      }
      results.append(NamespaceResult(outcome, at: present))
    }
    return results
  }
}
