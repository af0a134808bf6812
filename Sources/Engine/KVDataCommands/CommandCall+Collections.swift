import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandCall {
  /// Reads a collection; `nil`: the key does not exist. Throws if it contains something else.
  func collection(_ key: Int, _ kind: ValueKind) throws(CommandError) -> CollectionValue? {
    try keyspace(key).collection(self[key], kind, now: now, rules: rules)
  }

  /// Changes one element of the first key's collection where it is, if that is possible:
  /// ``Keyspace/edit(_:_:now:_:)``.
  mutating func edit<Result>(
    _ kind: ValueKind, _ plan: (_ run: UnsafeRawBufferPointer) -> (RunEdit?, Result)
  ) throws(CommandError) -> Result? {
    let now = now
    let outcome = change(1) { keys, name in
      Swift.Result { () throws(CommandError) in try keys.edit(name, kind, now: now, plan) }
    }
    return try outcome.get()
  }

  /// Lets `body` change a collection, which is new if the key does not exist, and is removed if it
  /// has no elements afterwards.
  /// - Parameter replaces: whether the command has just removed the key's earlier value.
  @discardableResult
  mutating func change<Result>(
    _ key: Int, _ kind: ValueKind, replaces: Bool = false,
    _ body: (inout CollectionValue) throws(CommandError) -> Result
  ) throws(CommandError) -> Result {
    let (name, now, rules) = (self[key], now, rules)
    let mayBeNew = events != nil && !replaces && !exists(key)
    let outcome = change(key) { keys, _ in
      Swift.Result { () throws(CommandError) in
        try keys.change(name, kind, now: now, rules: rules, body)
      }
    }
    if mayBeNew, exists(key) { note(.new, "new", key) }
    return try outcome.get().result
  }
}

extension CommandCall {
  /// Answers with elements; `nil`: there is no collection.
  mutating func answer(
    with elements: ElementRange?, as form: LongText.Form = .array
  ) -> RESPReply {
    if wantsLongAnswer {
      if let elements { longAnswer = .found(.texts(elements, form)) }
      return .null
    }
    var reply = LongText(self)
    if var elements { elements.take { reply.add($0) } }
    return reply.finish(&self, as: form)
  }

  /// Answers with one element, which is only copied if the reply has room for it.
  mutating func answer(withElement element: RunBytes?) -> RESPReply {
    guard let element else { return .null }
    if let meter {
      meter.pointee += Weight(elements: 1, bytes: element.count)
      return .null
    }
    return element.count > replyBytesMax ? refuseReply() : .bulk(Array(element))
  }

  /// Content for a ``StreamedReply``.
  package enum LongElements {
    case unwanted, wanted
    case found(StreamedReply.Content)
  }
}
