/// A random 64-bit id, written as 16 lower-case hexadecimal digits.
///
/// Each cluster, group and replica gets one when its data folder is created. It reveals a foreign
/// process at the right address, and a replica that has lost its disk.
package protocol RandomIdentity: RawRepresentable, Hashable, Comparable, Sendable,
  CustomStringConvertible
where RawValue == UInt64 {
  init(rawValue: UInt64)
}

extension RandomIdentity {
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

  package var description: String {
    let digits = String(rawValue, radix: 16)
    return String(repeating: "0", count: 16 - digits.count) + digits
  }

  /// Reads the 16 hexadecimal digits of `description`; `nil` for anything else, and for zero.
  package init?(hexadecimal text: String) {
    guard text.utf8.count == 16, let value = UInt64(text, radix: 16), value != 0 else { return nil }
    self.init(rawValue: value)
  }
}

/// Identifies a cluster with all its controllers and groups.
package struct ClusterID: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Identifies one incarnation of a group, so that a new group can reuse an old number.
package struct GroupIdentity: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Identifies the data folder of a replica, so that a new folder under an old replica's id is
/// recognized. Zero: unknown.
package struct Incarnation: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
  package static let unknown = Incarnation(rawValue: 0)
}

/// Identifies a replica of a group for as long as its data folder exists.
package struct ReplicaID: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }

  // Implemented explicitly, because other modules would otherwise compare by calls of generic code.
  package static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }
  package static func != (left: Self, right: Self) -> Bool { left.rawValue != right.rawValue }
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
