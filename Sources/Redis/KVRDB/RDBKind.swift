/// What kind of value a payload of DUMP has, whatever its encoding.
package enum RDBKind: Sendable {
  case string, list, set, sortedSet, hash, hashWithDeadlines, stream

  /// - Parameter type: the first byte of the payload. `nil`: no key can have such a value.
  package init?(type: UInt8) {
    switch type {
    case 0: self = .string
    case 1, 10, 14, 18: self = .list
    case 2, 11, 20: self = .set
    case 3, 5, 12, 17: self = .sortedSet
    case 4, 9, 13, 16: self = .hash
    case 22, 24, 25: self = .hashWithDeadlines
    case 15, 19, 21, 26, 27: self = .stream
    default: return nil
    }
  }
}
