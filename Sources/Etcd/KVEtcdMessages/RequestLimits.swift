import KVBasics

/// How large a request may be. A node's settings choose between ``standard`` and ``highest``; the
/// state machine knows only these two.
package struct EtcdRequestLimits: Hashable, Sendable {
  package var bytesMax: Int
  /// The operations or comparisons in one list of a transaction.
  package var operationsMax: Int

  /// etcd's defaults, and the limits of feature level 6.
  package static let standard = Self(bytesMax: 3 << 19, operationsMax: 128)
  /// The limits of feature level 7.
  package static let highest = Self(bytesMax: 10 << 20, operationsMax: 16_384)

  /// The nested messages of a request together. An operation of a transaction is two of them.
  package var partsMax: Int { max(4_096, 8 * operationsMax) }
}

extension FeatureLevel {
  /// Namespaces take larger requests, measure ranges, divide the events of a revision, and record
  /// the ages of leases.
  package static let largeNamespaces: FeatureLevel = seven
  package var allowsLargeNamespaces: Bool { self >= .largeNamespaces }
}
