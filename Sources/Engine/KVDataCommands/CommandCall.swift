import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

/// Commands that are being carried out one after the other: the arguments of the present one,
/// where they are, and the keys, which it changes in place.
///
/// Arguments are named by their position, where 0 is the command's name. A key is named by the
/// position of the argument with its name.
package struct CommandCall {
  private(set) var arguments = CallArguments()
  private(set) unowned(unsafe) var description = CommandTable.standard.all[0]
  /// The position of the command in ``CommandTable/all``.
  private var number = 0
  let limits: MachineLimits
  /// The time of the replicated clock, in milliseconds since 1970.
  package let clock: UInt64
  /// The time that deadlines are compared with: the same, or 0 while expiry is suspended.
  package var now: UInt64
  /// See ``ShardGroupMachine/rules``.
  let rules: FeatureLevel
  private let layout: ShardLayout
  /// The shard of all keys; `nil`: they are in several.
  private var home: Int?
  /// How many bytes the reply may have, counted by a ``ReplyBudget``.
  private(set) var replyBytesMax = 0
  /// Whether the reply would have had more, so that nothing was done.
  package private(set) var isExcessive = false
  /// The first and the last shard in which something has changed.
  package private(set) var changed: ClosedRange<Int>?
  /// Makes the random results of commands in one entry or request differ. For a command of an entry
  /// it is the position of its name there, and for one of a transaction the size of all arguments
  /// before it.
  package var place = 0
  /// Makes random replies differ that read the same state at the same time.
  package var salt: UInt64 = 0
  /// Unless it is 0, random results depend on nothing else but the keys.
  package var seed: UInt64 = 0
  /// Whether the group owns all shards, so that it can read keys that are not named.
  package var ownsAll = false
  /// Otherwise, if it can read those of a database that is in one shard: whether a key is locked.
  package var isLockedInDatabase: (([UInt8]) -> Bool)?
  /// Whether the client can wait for elements: not in a transaction or script.
  package var mayWait = false
  /// What has happened to the keys; `nil`: nobody wants to know.
  package var events: [KeyEvent]?
  /// What the commands have found that count their keys.
  package var counts = KeyCounts()
  /// Where answers are written that need no object; `nil`: nowhere. Valid while commands are
  /// carried out.
  package var answers: UnsafeMutablePointer<WrittenAnswers>?
  /// Whether the elements of the answer are returned instead of it.
  package var longAnswer = LongElements.unwanted
  /// The command in parts that is being applied, which the machine retains.
  package var buffer: Unmanaged<KeptBuffer>?
  /// Collects the keys that SORT finds by patterns; `nil`: nobody wants to know.
  package var patternKeys: UnsafeMutablePointer<[[UInt8]]>?
  /// For a trial of a read: gets the size of the reply's parts, which are then not kept.
  var meter: UnsafeMutablePointer<Weight>?
  /// For reads outside of the log: the most memory that one may need besides its reply, in bytes.
  private(set) var temporaryBytesMax = Int.max
  /// For reads outside of the log: a bit for each database that counts the uses of its keys.
  package var countingDatabases = 0
  /// Whether the only key exists, if the command has noted that.
  var isFound: Bool?
  /// The shards of the group, while the command is carried out.
  package var shards: [Shard] = []

  package init(
    _ layout: ShardLayout, _ limits: MachineLimits, now: UInt64, rules: FeatureLevel
  ) {
    self.layout = layout
    self.limits = limits
    (clock, self.now) = (now, now)
    self.rules = rules
  }

  /// A call for reads outside of the log, which follow the newest rules. Setting the properties
  /// from another module would copy the whole value.
  package init(
    reading shards: [Shard], _ layout: ShardLayout, _ limits: MachineLimits, now: UInt64,
    ownsAll: Bool, salt: UInt64, countingDatabases: Int, temporaryBytesMax: Int,
    isLockedInDatabase: (([UInt8]) -> Bool)?
  ) {
    self.isLockedInDatabase = isLockedInDatabase
    (self.layout, self.limits, clock, self.now, rules) = (layout, limits, now, now, .newest)
    (self.shards, self.ownsAll, self.salt) = (shards, ownsAll, salt)
    (self.countingDatabases, self.temporaryBytesMax) = (countingDatabases, temporaryBytesMax)
  }

  /// Carries a command out. The reply is Redis' error if that is impossible.
  /// - Parameter home: the shard of all keys; `nil`: they are in several.
  package mutating func execute(
    _ command: KeyedCommand, in home: Int?, replyBytesMax: Int
  ) -> RESPReply {
    command.withArguments { execute($0, $1, in: home, replyBytesMax: replyBytesMax) }
  }

  /// The same for arguments that stay readable until this returns.
  package mutating func execute(
    _ facts: CommandFacts, _ arguments: CallArguments, in home: Int?, replyBytesMax: Int
  ) -> RESPReply {
    begin(facts, arguments, in: home, replyBytesMax: replyBytesMax)
    guard description.countsKeys else { return answer() }
    isFound = nil
    let before = facts.flags.contains(.readOnly) ? nil : keyCounts
    let reply = answer()
    if isExcessive { return reply }
    if let isFound { counts.note(isFound: isFound) } else { counts += before ?? keyCounts }
    return reply
  }

  /// Makes a command the present one.
  @inline(__always)
  mutating func begin(
    _ facts: CommandFacts, _ arguments: CallArguments, in home: Int?, replyBytesMax: Int
  ) {
    description = facts.description
    number = Int(facts.number)
    self.arguments = arguments
    keys = facts.keyPlaces
    self.home = home
    self.replyBytesMax = replyBytesMax
    isExcessive = false
    changed = nil
  }

  private mutating func answer() -> RESPReply {
    do {
      if arguments.memoryBytes > Limits.keyBytesMax { try checkLengths() }
      return try CommandFunction.steps[number].run(&self)
    } catch let error as CommandError {
      return .error(error.text)
    } catch {
      invariant(false, "'\(description.name)' throws \(error), which is not an answer")
      return .null
    }
  }

  private func checkLengths() throws(CommandError) {
    for key in keys where self[key].count > Limits.keyBytesMax { throw .keyTooLong }
    // Scripts can make arguments that no client could send.
    guard rules.allowsLargeValues, arguments.memoryBytes > valueBytesMax else { return }
    for place in 1..<count where self[place].count > valueBytesMax {
      if place != description.payloadPlace { throw .tooLong }
    }
  }

  /// The longest value or element, in bytes.
  @inline(__always)
  var valueBytesMax: Int { Limits.valueBytesMax(at: rules) }

  /// Throws unless a value can have so many bytes.
  @inline(__always)
  func checkValue(bytes: some BinaryInteger) throws(CommandError) {
    guard bytes > valueBytesMax else { return }
    throw bytes > Limits.valueBytesMax ? .tooLong : .needsHigherLimits
  }

  // Arguments.

  @inline(__always)
  var count: Int { arguments.count }

  @inline(__always)
  subscript(place: Int) -> UnsafeRawBufferPointer { arguments[place] }

  /// The name of a key in its database, as clients know it.
  func name(_ key: Int) -> [UInt8] { DatabaseNames.split(Array(self[key])).name }

  func integer(_ place: Int) throws(CommandError) -> Int64 {
    guard let value = strictInteger(self[place]) else { throw .notAnInteger }
    return value
  }

  /// An option in lower case.
  func option(_ place: Int) -> String { KVRedisCommands.option(self[place]) }

  /// The positions of the keys.
  private(set) var keys = KeyPlaces.none

  @inline(__always)
  func shard(_ key: Int) -> Int {
    // Read in advance, because a call that needs `self` makes mutating callers copy all of it.
    let (home, layout, name) = (home, layout, arguments[key])
    return home ?? layout.shard(of: name).index
  }

  // Reading keys. An expired key counts as missing.

  /// Reads a key, whatever it contains; `nil`: it does not exist.
  @inline(__always)
  func read<Result>(_ key: Int, _ body: (ByteMap.Element) -> Result) -> Result? {
    // Only the map, because the whole value would be copied.
    let map = shards[shard(key)].keys.map
    return map.withElement(of: arguments[key]) { $0.marks.isAlive(at: now) ? body($0) : nil } ?? nil
  }

  func keyspace(_ key: Int) -> Keyspace { shards[shard(key)].keys }

  /// Whether the group has all keys with this beginning, because they are in one shard with the
  /// command's first key.
  func hasDatabase(of prefix: [UInt8]) -> Bool {
    let database = prefix.withUnsafeBytes(DatabasePrefix.database(amongOthers:)) ?? 0
    return isLockedInDatabase != nil && layout.shard(ofDatabase: database)?.index == shard(1)
  }

  /// The keyspace that has, or would have, a key that is no argument.
  func keyspace(named name: [UInt8]) -> Keyspace { shards[layout.shard(of: name).index].keys }

  /// See ``KeyEntry/lastUse``. It differs between replicas, so no entry's result may depend on it.
  func lastUse(of key: Int) -> UInt16 { keyspace(key).map.find(self[key])?.lastUse ?? 0 }

  func exists(_ key: Int) -> Bool { read(key) { _ in true } ?? false }

  /// Reads a string; `nil`: the key does not exist. Throws if it contains something else.
  @inline(__always)
  func readString<Result>(
    _ key: Int, _ body: (UnsafeRawBufferPointer) -> Result
  ) throws(CommandError) -> Result? {
    let found = read(key) { $0.marks.kind == .string ? body($0.value) : nil }
    if case .some(nil) = found { throw .wrongType }
    return found ?? nil
  }

  /// The value of a string as a reply.
  func bulk(_ key: Int) throws(CommandError) -> RESPReply {
    try readString(key) { .bulk(Array($0)) } ?? .null
  }

  func length(_ key: Int) throws(CommandError) -> Int { try readString(key) { $0.count } ?? 0 }

  // Changing keys.

  mutating func change<Result>(
    _ key: Int, _ body: (inout Keyspace, UnsafeRawBufferPointer) -> Result
  ) -> Result {
    let shard = shard(key)
    changed = min(shard, changed?.lowerBound ?? shard)...max(shard, changed?.upperBound ?? shard)
    return body(&shards[shard].keys, self[key])
  }

  /// Sets a string, whatever the key contained.
  /// - Parameter deadline: the last millisecond since 1970 in which the key exists; 0: none; `nil`:
  ///   unchanged.
  mutating func put(
    _ key: Int, _ value: UnsafeRawBufferPointer, deadline: UInt64? = 0
  ) throws(CommandError) {
    try checkValue(bytes: value.count)
    noteWrite(key, hasDeadline: deadline ?? 0 != 0)
    if let buffer, put(key, KeptValue(buffer: buffer, bytes: value), deadline: deadline) { return }
    let now = now
    _ = change(key) { $0.put($1, value, deadline: deadline, now: now) }
  }

  /// - Returns: `false` if the value must be copied.
  @inline(never)
  private mutating func put(_ key: Int, _ value: KeptValue, deadline: UInt64?) -> Bool {
    guard value.buffer.takeUnretainedValue().isFilled(by: value.bytes) else { return false }
    let now = now
    _ = change(key) { $0.put($1, keeping: value, deadline: deadline, now: now) }
    return true
  }

  mutating func put(
    _ key: Int, _ value: [UInt8], deadline: UInt64? = 0
  ) throws(CommandError) {
    let result = value.withUnsafeBytes { value in
      Result { () throws(CommandError) in try put(key, value, deadline: deadline) }
    }
    try result.get()
  }

  /// Sets a key to what another one contained.
  mutating func put(_ key: Int, copy: KeyContent) {
    noteWrite(key)
    let (now, rules) = (now, rules)
    change(key) { $0.put($1, copy, now: now, rules: rules) }
  }

  /// Renames a key that exists.
  mutating func rename(_ old: Int, to new: Int) {
    let lastUse = self.lastUse(of: old)
    defer { keyspace(new).map.find(self[new])?.lastUse = lastUse }
    guard shard(old) == shard(new) else {
      guard let content = content(of: old) else { return }
      put(new, copy: content)
      remove(old)
      return
    }
    noteWrite(new)
    let (name, now) = (self[old], now)
    change(new) { $0.rename(name, to: $1, now: now) }
    noteRemoval(old)
  }

  /// Appends to a string, which was read before.
  mutating func append(_ key: Int, _ suffix: UnsafeRawBufferPointer) {
    noteWrite(key)
    let now = now
    _ = change(key) { $0.append($1, suffix, now: now) }
  }

  /// Changes a string in place, which was read before. It is extended with zeros to at least
  /// `countMin` bytes.
  mutating func edit<Result>(
    _ key: Int, countMin: Int, _ body: (UnsafeMutableRawBufferPointer) -> Result
  ) -> Result {
    noteWrite(key)
    let now = now
    return change(key) { $0.edit($1, countMin: countMin, now: now, body) }
  }

  /// Sets the deadline of a key that exists; 0: none.
  mutating func expire(_ key: Int, at deadline: UInt64) {
    note(.general, deadline == 0 ? "persist" : "expire", key)
    let now = now
    change(key) { $0.expire($1, at: deadline, now: now) }
  }

  /// - Returns: whether the key existed.
  @discardableResult
  mutating func remove(_ key: Int) -> Bool {
    let now = now
    let isRemoved = change(key) { $0.remove($1, now: now) }
    if isRemoved { noteRemoval(key) }
    return isRemoved
  }

  /// The reply is too long, and nothing was done.
  mutating func refuseReply() -> RESPReply {
    isExcessive = true
    return .null
  }
}

/// The arguments of a command, where they are. They stay readable while keys are changed, and only
/// while the command is carried out.
package struct CallArguments {
  private let bytes: UnsafeRawBufferPointer
  private let places: UnsafeBufferPointer<RESPRequest.Place>

  init() {
    bytes = UnsafeRawBufferPointer(start: nil, count: 0)
    places = UnsafeBufferPointer(start: nil, count: 0)
  }

  /// - Parameter positions: those of the arguments in `places`.
  @inline(__always)
  package init(
    _ bytes: UnsafeRawBufferPointer, _ places: UnsafeBufferPointer<RESPRequest.Place>,
    _ positions: Range<Int>
  ) {
    self.bytes = bytes
    self.places = UnsafeBufferPointer(rebasing: places[positions])
  }

  @inline(__always)
  package var count: Int { places.count }

  /// The size of the memory that has these arguments, and perhaps others.
  @inline(__always)
  var memoryBytes: Int { bytes.count }

  @inline(__always)
  package subscript(place: Int) -> UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(rebasing: bytes[places[place].range])
  }
}

extension KeyedCommand {
  /// Reads the arguments where they are, which is possible only during the call.
  @inline(__always)
  package func withArguments<Result>(_ body: (CommandFacts, CallArguments) -> Result) -> Result {
    arguments.withMemory { body(facts, CallArguments($0, $1, facts.positions)) }
  }
}
