import KVClerk
import KVShardMap

extension RegisterOperation.Input {
  /// The clerk's operation for this request. With `anywhere` any replica may answer a read.
  package func clerkOperation(key: [UInt8], anywhere: Bool = false) -> ClerkOperation {
    switch self {
    case .get: .get(key: key, anywhere ? .linearizableAnywhere : .linearizable)
    case .put(let value): .write(key: key, .put(value: value))
    case .append(let value): .write(key: key, .append(value: value))
    case .delete: .write(key: key, .delete)
    case .compareAndSet(let expected, let value):
      .write(key: key, .compareAndSet(expected: expected, value: value))
    }
  }
}

/// What a client learned from its clerk about an operation.
package enum Observed {
  /// The operation took effect and had this result.
  case happened(RegisterOperation.Output)
  /// The operation may have taken effect, or may still do so.
  case unknown
  /// The operation did not take effect.
  case didNotHappen
  /// An answer that no server may give.
  case nonsense(String)

  package init(_ outcome: ClerkOutcome) {
    switch outcome {
    case .reply(.value(let value, let version, _)):
      self = .happened(.value(value, version: version))
    case .reply(.noKey): self = .happened(.value(nil, version: nil))
    case .reply(.written(.written(let version))): self = .happened(.written(version: version))
    case .reply(.written(.missing)): self = .happened(.missing)
    case .reply(.written(.compareFailed)): self = .happened(.compareFailed)
    case .reply(let body): self = .nonsense("\(body)")
    case .failed(let error):
      self =
        error.code == .invalid
        ? .nonsense("\(error)") : error.mayHaveBeenApplied ? .unknown : .didNotHappen
    }
  }
}
