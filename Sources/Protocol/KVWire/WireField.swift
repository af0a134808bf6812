import KVBasics
import KVJSON
import KVRaftMessages
import KVShardMap

/// How a value is written to a member of a JSON object, and read from it.
struct WireForm<Value>: Sendable {
  let write: @Sendable (inout FrameWriter, StaticString, Value) -> Void
  let read: @Sendable (JSONObject, StaticString) throws(JSONError) -> Value
}

/// A property of `Root` on the wire, so that one list serves both for writing and for reading.
/// Frequent messages are coded by hand, which is faster.
struct WireField<Root: Sendable>: Sendable {
  typealias Path<Value> = any WritableKeyPath<Root, Value> & Sendable

  let write: @Sendable (inout FrameWriter, Root) -> Void
  let read: @Sendable (JSONObject, inout Root) throws(JSONError) -> Void

  /// A member that is always there.
  static func always<Value>(_ name: StaticString, _ path: Path<Value>, _ form: WireForm<Value>)
    -> Self
  {
    Self(
      write: { form.write(&$0, name, $1[keyPath: path]) },
      read: { object, root throws(JSONError) in root[keyPath: path] = try form.read(object, name) })
  }

  /// A member that is left out if the property is `nil`.
  static func optional<Value>(_ name: StaticString, _ path: Path<Value?>, _ form: WireForm<Value>)
    -> Self
  {
    Self(
      write: { if let value = $1[keyPath: path] { form.write(&$0, name, value) } },
      read: { object, root throws(JSONError) in
        if object.has(name) { root[keyPath: path] = try form.read(object, name) }
      })
  }

  /// A member that is left out if the property has its usual value.
  static func unless<Value: Equatable & Sendable>(
    _ usual: Value, _ name: StaticString, _ path: Path<Value>, _ form: WireForm<Value>
  ) -> Self {
    Self(
      write: { if $1[keyPath: path] != usual { form.write(&$0, name, $1[keyPath: path]) } },
      read: { object, root throws(JSONError) in
        root[keyPath: path] = object.has(name) ? try form.read(object, name) : usual
      })
  }
}

/// A value that is a JSON object on the wire.
protocol WireRecord: Sendable {
  /// What reading begins with.
  static var blank: Self { get }
  /// In the order in which they are written.
  static var fields: [WireField<Self>] { get }
}

extension WireRecord {
  init(fieldsOf object: JSONObject) throws(JSONError) {
    self = .blank
    for field in Self.fields { try field.read(object, &self) }
  }

  func writeFields(to writer: inout FrameWriter) {
    for field in Self.fields { field.write(&writer, self) }
  }
}

extension WireForm<Bool> {
  static var flag: Self {
    Self(
      write: { $0.flag($1, $2) }, read: { object, name throws(JSONError) in try object.flag(name) })
  }
}

extension WireForm<Int> {
  static var number: Self {
    Self(
      write: { $0.number($1, $2) }, read: { object, name throws(JSONError) in try object.int(name) }
    )
  }
}

extension WireForm<UInt64> {
  static var wide: Self {
    Self(
      write: { $0.wide($1, $2) }, read: { object, name throws(JSONError) in try object.wide(name) })
  }

  /// It is limited, so that sums cannot overflow.
  static var counter: Self {
    Self(
      write: { $0.wide($1, $2) },
      read: { object, name throws(JSONError) in try object.counter(name) })
  }
}

extension WireForm<String> {
  static var text: Self {
    Self(
      write: { $0.text($1, $2) }, read: { object, name throws(JSONError) in try object.text(name) })
  }
}

extension WireForm<[String]> {
  static var texts: Self {
    Self(
      write: { $0.array($1, $2) { $0.text($1) } },
      read: { object, name throws(JSONError) in try object.texts(name) })
  }
}

extension WireForm<[UInt8]> {
  static var content: Self {
    Self(
      write: { $0.content($1, $2) },
      read: { object, name throws(JSONError) in try object.content(name) })
  }
}

extension WireForm<GroupID> {
  static var group: Self {
    Self(
      write: { $0.number($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.group(name) })
  }
}

extension WireForm<ShardID> {
  static var shard: Self {
    Self(
      write: { $0.number($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.shard(name) })
  }
}

extension WireForm<FeatureLevel> {
  static var level: Self {
    Self(
      write: { $0.number($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.level(name) })
  }
}

extension WireForm<Term> {
  static var term: Self {
    Self(
      write: { $0.wide($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.term(name) })
  }
}

extension WireForm<LogIndex> {
  static var index: Self {
    Self(
      write: { $0.wide($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.logIndex(name) })
  }
}

extension WireForm<ConfigNumber> {
  static var number: Self {
    Self(
      write: { $0.wide($1, $2.rawValue) },
      read: { object, name throws(JSONError) in try object.configNumber(name) })
  }
}

extension WireForm<[ReplicaID]> {
  static var identities: Self {
    Self(
      write: { $0.array($1, $2.sorted()) { $0.identity($1) } },
      read: { object, name throws(JSONError) in try object.identities(name) })
  }
}

extension WireForm where Value: RandomIdentity {
  static var identity: Self {
    Self(
      write: { $0.identity($1, $2) },
      read: { object, name throws(JSONError) in try object.identity(name) })
  }
}

extension WireForm where Value: CaseIterable & Sendable {
  /// One of the cases by its name. Another word is an error.
  static func word(_ word: @escaping @Sendable (Value) -> String) -> Self {
    Self(
      write: { $0.text($1, word($2)) },
      read: { object, name throws(JSONError) in
        let text = try object.text(name)
        guard let value = Value.allCases.first(where: { word($0) == text }) else {
          throw .badField("\(name)", problem: "is unknown")
        }
        return value
      })
  }
}

extension WireForm where Value: WireRecord {
  static var record: Self {
    Self(
      write: { writer, name, value in writer.object(name) { value.writeFields(to: &$0) } },
      read: { object, name throws(JSONError) in try Value(fieldsOf: object.object(name)) })
  }
}

extension WireForm {
  static func records<Record: WireRecord>() -> Self where Value == [Record] {
    objects(
      { $1.writeFields(to: &$0) }, { object throws(JSONError) in try Record(fieldsOf: object) })
  }

  /// A list of objects. `read` returns `nil` for one that is to be skipped.
  static func objects<Element>(
    _ write: @escaping @Sendable (inout FrameWriter, Element) -> Void,
    _ read: @escaping @Sendable (JSONObject) throws(JSONError) -> Element?
  ) -> Self where Value == [Element] {
    Self(
      write: { writer, name, elements in
        writer.array(name, elements) { writer, element in writer.object { write(&$0, element) } }
      },
      read: { object, name throws(JSONError) in
        var (list, elements) = (try object.list(name), [Element]())
        while let next = try list.object() {
          if let element = try read(next) { elements.append(element) }
        }
        return elements
      })
  }
}
