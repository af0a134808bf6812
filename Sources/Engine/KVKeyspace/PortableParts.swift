import KVRDB

/// A value of a file of Redis in the form of backups.
package struct PortableParts: Sendable {
  package let kind: ValueKind
  package let value: [UInt8]
  /// Further elements of a large collection, each part in the form of a small one.
  package private(set) var more: [[UInt8]] = []
  /// The parts with the deadlines of fields, which must follow all others.
  package private(set) var deadlines: [[UInt8]] = []

  package init(_ source: RDBValue) {
    kind = source.kind
    if case .string(let text) = source {
      value = text
      return
    }
    var collection = CollectionValue(kind, RunStore(), rules: .newest)
    collection.fill(with: source)
    var (part, next) = collection.part(from: 0, bytesMax: Self.bytesMax)
    value = part
    while let first = next {
      (part, next) = collection.part(from: first, bytesMax: Self.bytesMax)
      let isOfDeadlines: Bool = kind == .hash && CollectionValue.hasDeadlines(part: part)
      if isOfDeadlines { deadlines.append(part) } else { more.append(part) }
    }
  }

  private static let bytesMax = 32 << 10
}

extension RDBValue {
  /// Joins the parts of a saved collection, with its expired fields. `nil`: the first part is
  /// invalid.
  package init?(_ kind: ValueKind, first: [UInt8], more: [[UInt8]]) {
    guard first.withUnsafeBytes({ CollectionValue.isFirstPart($0, kind) }) else { return nil }
    var collection = first.withUnsafeBytes { CollectionValue($0, kind, RunStore(), rules: .newest) }
    for part in more { part.withUnsafeBytes { collection.add(part: $0) } }
    self.init(collection)
  }
}
