/// The header fields of a message, or its trailers: in order, and with names as they came.
///
/// They stay in the array in which they came, so to pass a head on is to copy ranges of it.
package struct HTTPFields: Sendable {
  /// Contains all lines, in any order and with anything between them.
  private(set) var bytes: [UInt8] = []
  private(set) var lines: [Line] = []
  /// Which known fields there are.
  private(set) var known = KnownFields()

  /// Where a field stands in `bytes`.
  struct Line: Sendable {
    var name: Range<Int>
    var value: Range<Int>
    var field: KnownField
    /// Whether `name: value` and a line end stand there as they are sent.
    var isAsSent: Bool
    /// The whole line, if it is as sent.
    var all: Range<Int> { name.lowerBound..<value.upperBound + 2 }
  }

  package init() {}

  /// - Parameter head: what the lines refer to.
  init(head: [UInt8], lines: [Line], known: KnownFields) {
    bytes = head
    self.lines = lines
    self.known = known
  }

  /// Throws if a name is no name, or a value has a line end or another control character.
  package init(_ fields: KeyValuePairs<String, String>) throws(HTTPError) {
    for (name, value) in fields { try append(name, value) }
  }

  package var isEmpty: Bool { lines.isEmpty }

  /// The value of the field with this name, in either case. Those of several lines are joined by
  /// commas, which mean the same (RFC 9110, section 5.2). Bytes that are not UTF-8 are replaced.
  package subscript(name: String) -> String? {
    let values = values(of: name)
    guard let first = values.first else { return nil }
    guard values.count > 1 else { return String(decoding: first, as: UTF8.self) }
    return String(decoding: Array(values.joined(separator: Array(", ".utf8))), as: UTF8.self)
  }

  package func contains(_ name: String) -> Bool {
    lines.contains { isNamed($0, name) }
  }

  package func contains(_ field: KnownField) -> Bool { known.contains(field) }

  /// The value of the first line with this field.
  package func firstValue(of field: KnownField) -> ArraySlice<UInt8>? {
    guard contains(field) else { return nil }
    for line in lines where line.field == field { return bytes[line.value] }
    return nil
  }

  /// Whether the first line with this field has this value; without such a line, whether the value
  /// is empty.
  package func hasFirst(_ field: KnownField, _ value: [UInt8]) -> Bool {
    for line in lines where line.field == field {
      return bytes.withUnsafeBufferPointer { bytes in
        value.withUnsafeBufferPointer {
          $0.isEqual(UnsafeBufferPointer(rebasing: bytes[line.value]))
        }
      }
    }
    return value.isEmpty
  }

  /// All lines, in order.
  package var all: [(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>)] {
    lines.map { (bytes[$0.name], bytes[$0.value]) }
  }

  /// The values of all lines with this name, in order.
  package func values(of name: String) -> [ArraySlice<UInt8>] {
    var values: [ArraySlice<UInt8>] = []
    for line in lines where isNamed(line, name) { values.append(bytes[line.value]) }
    return values
  }

  /// Adds a field after the others. Throws if the name is no name, or the value has a line end or
  /// another control character: it could end the head, and begin another message.
  package mutating func append(_ name: String, _ value: String) throws(HTTPError) {
    let start = bytes.count
    bytes += name.utf8
    let colon = bytes.count
    bytes.append(0x3A)
    bytes.append(0x20)
    bytes += value.utf8
    let value = bytes.trimmed(colon + 2..<bytes.count)
    guard start < colon, bytes.allSatisfy(in: start..<colon, { $0.isOfToken }),
      bytes.allSatisfy(in: value, { $0.isOfValue })
    else {
      bytes.removeLast(bytes.count - start)
      throw HTTPError(
        status: 500, code: "badField",
        message: "a header field has no valid name, or a control character in its value")
    }
    bytes.removeLast(bytes.count - value.upperBound)
    endLine(name: start..<colon, value: value)
  }

  /// Puts a field in the place of the first with this name, and removes the others; or adds it.
  /// Throws as ``append(_:_:)`` does.
  package mutating func set(_ name: String, _ value: String) throws(HTTPError) {
    let place = lines.firstIndex { isNamed($0, name) } ?? lines.count
    let before = lines
    try append(name, value)
    let added = lines[before.count]
    lines = before.filter { !isNamed($0, name) }
    lines.insert(added, at: place)
  }

  package mutating func remove(_ name: String) { removeAll { $0.isNamed($1, name) } }

  func isNamed(_ line: Line, _ name: String) -> Bool { isEqual(line.name, name) }

  /// Compares letters in either case. Without slices, since each that is made counts a reference:
  /// this is asked some dozen times of each line of each message.
  func isEqual(_ range: Range<Int>, _ text: String) -> Bool {
    guard range.count == text.utf8.count else { return false }
    return bytes.withUnsafeBufferPointer { bytes in
      func isEqual(_ letters: some Sequence<UInt8>) -> Bool {
        var place = range.lowerBound
        for letter in letters {
          if bytes[place].lowercased != letter.lowercased { return false }
          place += 1
        }
        return true
      }
      return text.utf8.withContiguousStorageIfAvailable { isEqual($0) } ?? isEqual(text.utf8)
    }
  }

  /// Removes the lines for which `isRemoved` is true.
  mutating func removeAll(where isRemoved: (HTTPFields, Line) -> Bool) {
    let fields = self
    guard lines.contains(where: { isRemoved(fields, $0) }) else { return }
    lines = lines.filter { !isRemoved(fields, $0) }
    known = lines.reduce(into: []) { $0.formUnion(KnownFields($1.field)) }
  }

  private mutating func endLine(name: Range<Int>, value: Range<Int>) {
    bytes.append(0x0D)
    bytes.append(0x0A)
    let field = bytes[name].withUnsafeBufferPointer { KnownField($0) }
    known.formUnion(KnownFields(field))
    lines.append(Line(name: name, value: value, field: field, isAsSent: true))
  }

  /// Leaves the first line of this field only.
  mutating func removeRepeats(of field: KnownField) {
    guard let first = lines.firstIndex(where: { $0.field == field }) else { return }
    lines = lines[...first] + lines[(first + 1)...].filter { $0.field != field }
  }
}

extension HTTPFields: Equatable {
  /// Whether names and values are the same, in order.
  package static func == (left: Self, right: Self) -> Bool {
    left.lines.elementsEqual(right.lines) {
      left.bytes[$0.name] == right.bytes[$1.name] && left.bytes[$0.value] == right.bytes[$1.value]
    }
  }
}
