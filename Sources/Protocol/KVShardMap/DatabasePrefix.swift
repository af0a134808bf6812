/// The beginning of the stored names of the databases 1 to 15: `\0db3\0` for database 3.
package enum DatabasePrefix {
  /// The number of databases, as in Redis' default settings.
  package static let count = 16
  /// The bytes before the number.
  package static let mark: [UInt8] = [0] + Array("db".utf8)

  /// The database of a stored name with a digit behind the ``mark``, or 0 if it has no valid
  /// prefix. `nil` for all other names.
  package static func database(amongOthers name: UnsafeRawBufferPointer) -> Int? {
    func digit(_ index: Int) -> Int? {
      index < name.count && name[index] &- UInt8(ascii: "0") < 10 ? Int(name[index] & 15) : nil
    }
    guard name.first == 0, name.starts(with: mark), let first = digit(mark.count) else {
      return nil
    }
    let second = digit(mark.count + 1)
    let (number, end) = second.map { (10 * first + $0, mark.count + 2) } ?? (first, mark.count + 1)
    return first > 0 && number < count && end < name.count && name[end] == 0 ? number : 0
  }
}
