import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  /// The commands on the deadlines of fields, and HGETDEL.
  static let fieldDeadlines: [CommandFunction] = [
    CommandFunction("hexpire", "hpexpire", "hexpireat", "hpexpireat") { call in
      _ = try call.elementCount(1, .hash)
      return try call.changeDeadlines(FieldOptions(expiring: call))
    },
    CommandFunction("hpersist") { call in
      _ = try call.elementCount(1, .hash)
      return try call.changeDeadlines(FieldOptions(plain: call))
    },
    CommandFunction("httl", "hpttl", "hexpiretime", "hpexpiretime") { call in
      let hash: CollectionValue? = try call.collection(1, .hash)
      let name: String = call.description.name
      let base: UInt64 = name.hasSuffix("time") ? 0 : call.clock
      let unit: UInt64 = name.hasPrefix("hp") ? 1 : 1_000
      var reply: BoundedReply = BoundedReply(call)
      for place in try FieldOptions(plain: call).fields {
        let deadline: UInt64? =
          hash?.contains(call[place]) == true ? hash?.deadline(of: call[place]) : nil
        // Redis rounds up.
        let time: Int64? = deadline.map {
          $0 == 0 ? -1 : Int64(clamping: ($0 - min($0, base) + unit - 1) / unit)
        }
        reply.add(.integer(time ?? -2))
      }
      return call.finish(reply)
    },
    CommandFunction("hgetdel") { call in
      _ = try call.elementCount(1, .hash)
      return try call.getAndChange(FieldOptions(plain: call), expiry: .at(0))
    },
    CommandFunction("hgetex") { call in
      _ = try call.elementCount(1, .hash)
      let options: FieldOptions = try FieldOptions(call, isWriting: false)
      return try call.getAndChange(options, expiry: options.expiry ?? .keep)
    },
    CommandFunction("hsetex") { call in try call.setFields(FieldOptions(call, isWriting: true)) },
  ]
}

/// What has happened to a field, with the number that HEXPIRE and HPERSIST answer.
private enum FieldChange: Int64 {
  case missing = -2
  case withoutDeadline = -1
  case unchanged = 0
  case changed = 1
  case deleted = 2
}

extension CommandCall {
  /// HEXPIRE and HPERSIST.
  fileprivate mutating func changeDeadlines(_ options: FieldOptions) throws(CommandError)
    -> RESPReply
  {
    guard (options.fields.count + 1) * MachineLimits.replyUpkeepBytes <= replyBytesMax else {
      return refuseReply()
    }
    return .array(try apply(options.expiry ?? .persist, options).map { .integer($0.rawValue) })
  }

  /// HGETEX and HGETDEL.
  fileprivate mutating func getAndChange(_ options: FieldOptions, expiry: FieldOptions.Expiry)
    throws(CommandError) -> RESPReply
  {
    let reply: BoundedReply = try values(of: options.fields, deleting: isOver(expiry))
    if !reply.isExcessive, expiry != .keep { _ = try apply(expiry, options) }
    return finish(reply)
  }

  /// - Parameter deleting: whether a field that is named again is gone by then.
  private func values(of fields: [Int], deleting: Bool) throws(CommandError) -> BoundedReply {
    let hash: CollectionValue? = try collection(1, .hash)
    var reply: BoundedReply = BoundedReply(self)
    var taken: Set<[UInt8]> = []
    for place in fields where !reply.isExcessive {
      if let value = hash?.value(of: self[place]),
        !deleting || taken.insert(Array(self[place])).inserted
      {
        reply.add(value)
      } else {
        reply.add(.null)
      }
    }
    return reply
  }

  /// HSETEX.
  fileprivate mutating func setFields(_ options: FieldOptions) throws(CommandError) -> RESPReply {
    if let condition = options.condition {
      let hash: CollectionValue? = try collection(1, .hash)
      guard options.fields.allSatisfy({ hash?.contains(self[$0]) ?? false == (condition == "fxx") })
      else { return .integer(0) }
    }
    let arguments: CallArguments = arguments
    try change(1, .hash) { hash in
      for place in options.fields {
        hash.set(arguments[place], to: arguments[place + 1], keepsDeadline: options.expiry != nil)
      }
    }
    note(.hash, "hset", 1)
    if let expiry = options.expiry, expiry != .keep { _ = try apply(expiry, options) }
    return .integer(1)
  }

  private func isOver(_ expiry: FieldOptions.Expiry) -> Bool {
    if case .at(let deadline) = expiry { deadline <= now } else { false }
  }

  /// Sets or removes the deadlines of the fields. One that is over deletes them.
  private mutating func apply(_ expiry: FieldOptions.Expiry, _ options: FieldOptions)
    throws(CommandError) -> [FieldChange]
  {
    let (arguments, deletes): (CallArguments, Bool) = (arguments, isOver(expiry))
    guard exists(1) else { return options.fields.map { _ in .missing } }
    let changes: [FieldChange] = try change(1, .hash) { hash in
      options.fields.map { place in
        let field: UnsafeRawBufferPointer = arguments[place]
        guard hash.contains(field) else { return .missing }
        let old: UInt64 = hash.deadline(of: field)
        guard case .at(let deadline) = expiry else {
          hash.setDeadline(of: field, to: 0)
          return old == 0 ? .withoutDeadline : .changed
        }
        guard options.allow(deadline, after: old) else { return .unchanged }
        if deletes { return hash.remove(field) ? .deleted : .missing }
        hash.setDeadline(of: field, to: deadline)
        return .changed
      }
    }
    if changes.contains(.changed) { note(.hash, expiry == .persist ? "hpersist" : "hexpire", 1) }
    noteRemoval(of: changes.count { $0 == .deleted }, "hdel")
    return changes
  }
}
