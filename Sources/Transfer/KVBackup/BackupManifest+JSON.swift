import KVBasics
import KVChecksums
import KVJSON
import KVSavedShards
import KVShardMap
import KVWire

// The manifest is JSON with one line per shard. Its last field is the CRC-32C of all previous
// lines.

extension BackupManifest {
  private static let checksumStart = Array("\"checksum\":\"".utf8)
  private static let checksumEnd = Array("\"}\n".utf8)
  private static let digits = 8

  package func encoded() -> [UInt8] {
    let format =
      shards.contains(where: \.level.usesLeveledFormats) ? Self.leveledFormat : Self.format
    var lines: [(name: String, value: JSON)] = [
      ("format", .count(layout.mapping == .databases ? Self.databasesFormat : format)),
      ("backup", .string("\(backup)")),
    ]
    if let base { lines.append(("base", .string("\(base)"))) }
    lines += [
      ("cluster", .string("\(cluster)")), ("mapping", .string(layout.mapping.name)),
      ("configuration", .count(configuration.rawValue)),
      ("configurationMadeAt", .count(configurationMadeAt)), ("began", .count(began)),
      ("ended", .count(ended)), ("program", .string(program)), ("keys", .integer(keys)),
      ("bytes", .integer(bytes)), ("fileBytes", .integer(fileBytes)),
    ]
    if isOfOneMoment { lines.append(("oneMoment", .bool(true))) }
    var text = "{\n"
    for line in lines { text += "\(JSON.string(line.name).text):\(line.value.text),\n" }
    text += "\"shards\":[\n" + shards.map(\.document.text).joined(separator: ",\n") + "\n],\n"
    if !scripts.isEmpty {
      text += "\"scripts\":[\n" + scripts.map { Self.document($0).text }.joined(separator: ",\n")
      text += "\n],\n"
    }
    let bytes = Array(text.utf8)
    return bytes + Self.checksumStart + hexadecimal(CRC32C.checksum(bytes)).utf8 + Self.checksumEnd
  }

  private static func document(_ script: [UInt8]) -> JSON {
    if let text = String(validating: script, as: UTF8.self) {
      return .fields(["text": .string(text)])
    }
    let digits = script.map { padded(String($0, radix: 16), to: 2) }
    return .fields(["hexadecimal": .string(digits.joined())])
  }

  private static func script(_ object: JSONObject) throws(JSONError) -> [UInt8] {
    guard object.has("hexadecimal") else { return Array(try object.text("text").utf8) }
    let digits = Array(try object.text("hexadecimal").utf8)
    return try stride(from: 0, to: digits.count, by: 2).map { place throws(JSONError) in
      let pair = String(decoding: digits[place..<min(place + 2, digits.count)], as: UTF8.self)
      guard pair.utf8.count == 2, let byte = UInt8(pair, radix: 16) else {
        throw .badField("hexadecimal", problem: "is not hexadecimal")
      }
      return byte
    }
  }

  /// Throws if the checksum does not match.
  /// - Parameter file: the name for errors.
  package init(encoded bytes: [UInt8], file: String = Self.name) throws(BackupFault) {
    let end = bytes.count - Self.checksumEnd.count
    let start = end - Self.digits
    let body = start - Self.checksumStart.count
    guard body >= 0, bytes[end...].elementsEqual(Self.checksumEnd),
      bytes[body..<start].elementsEqual(Self.checksumStart)
    else {
      throw BackupFault(file, at: bytes.count, "cut off: the file does not end with its checksum")
    }
    let read = bytes.withUnsafeBytes { bytes in
      Result { () throws(JSONError) in
        try JSONObject.read(bytes) { object throws(JSONError) in try BackupManifest(object) }
      }
    }
    let isWhole =
      String(decoding: bytes[start..<end], as: UTF8.self)
      == hexadecimal(CRC32C.checksum(bytes, in: 0..<body))
    switch read {
    case .success(let manifest) where isWhole: self = manifest
    case .success: throw BackupFault(file, at: 0, "the checksum does not match: damaged or changed")
    case .failure(.badJSON(let problem, let offset)):
      throw BackupFault(file, at: offset, "damaged: \(problem)")
    case .failure(let error):
      throw BackupFault(file, at: 0, isWhole ? error.description : "damaged: \(error)")
    }
  }

  private init(_ object: JSONObject) throws(JSONError) {
    let version = try object.whole("format", max: .max)
    guard Self.format...Self.databasesFormat ~= version else {
      throw .badField("format", problem: "is \(version), which needs a newer program")
    }
    var shards: [ShardBackup] = []
    var list = try object.list("shards")
    while let next = try list.object() {
      guard shards.count < ShardLayout.shardCountMax else {
        throw .badField("shards", problem: "has too many")
      }
      shards.append(try ShardBackup(next, shard: ShardID(shards.count)))
    }
    let mapping = try object.text("mapping")
    guard
      let known = ShardLayout.Mapping(name: mapping),
      let layout = ShardLayout(mapping: known, shardCount: shards.count)
    else { throw .badField("mapping", problem: "is unknown, or there are no shards") }
    self.init(
      backup: try object.identity("backup"),
      base: object.has("base") ? try object.identity("base") : nil,
      cluster: try object.identity("cluster"), layout: layout,
      configuration: ConfigNumber(try object.counter64("configuration")),
      configurationMadeAt: try object.counter64("configurationMadeAt"),
      began: try object.counter64("began"), ended: try object.counter64("ended"),
      program: try object.text("program"), shards: shards)
    isOfOneMoment = object.has("oneMoment") ? try object.flag("oneMoment") : false
    guard object.has("scripts") else { return }
    var texts = try object.list("scripts")
    while let next = try texts.object() { scripts.append(try Self.script(next)) }
  }
}

extension ShardBackup {
  fileprivate var document: JSON {
    guard case .object(var fields) = plainDocument else { return plainDocument }
    if level.usesLeveledFormats {
      fields.append(JSON.Field(name: "level", value: .integer(Int(level.rawValue))))
    }
    if let digest {
      let sum = padded(String(digest.sum, radix: 16), to: 16)
      fields.append(JSON.Field(name: "elements", value: .integer(digest.elements)))
      fields.append(JSON.Field(name: "digest", value: .string(sum)))
    }
    if isMissing { fields.append(JSON.Field(name: "missing", value: .bool(true))) }
    if isOlder { fields.append(JSON.Field(name: "older", value: .bool(true))) }
    return .object(fields)
  }

  private var plainDocument: JSON {
    .fields([
      "shard": .integer(shard.index), "group": .integer(Int(group.rawValue)),
      "identity": .string("\(identity)"), "recoveries": .count(recoveries),
      "replica": .string(replica),
      "logIndex": .count(logIndex), "clock": .count(clock), "changes": .count(changes),
      "keys": .integer(keys), "bytes": .integer(bytes), "entries": .integer(entries),
      "removed": .integer(removed),
      "parts": .array(
        parts.map {
          .fields([
            "name": .string($0.name), "bytes": .integer($0.bytes),
            "checksum": .string(hexadecimal($0.checksum)),
          ])
        }),
    ])
  }

  fileprivate init(_ object: JSONObject, shard: ShardID) throws(JSONError) {
    guard try object.whole("shard", max: .max) == UInt64(shard.rawValue) else {
      throw .badField("shard", problem: "is not the next one")
    }
    self.init(
      shard: shard, group: GroupID(UInt32(try object.whole("group", max: UInt64(UInt32.max)))),
      identity: try object.identity("identity"))
    recoveries = try object.counter64("recoveries")
    replica = try object.text("replica")
    logIndex = try object.counter64("logIndex")
    clock = try object.counter64("clock")
    changes = try object.counter64("changes")
    keys = Int(try object.counter64("keys"))
    bytes = Int(try object.counter64("bytes"))
    entries = Int(try object.counter64("entries"))
    removed = Int(try object.counter64("removed"))
    if object.has("level") {
      level = FeatureLevel(rawValue: UInt8(clamping: try object.counter64("level")))
      guard level <= .newest else {
        throw .badField("level", problem: "is \(level), which needs a newer program")
      }
    }
    if object.has("digest") {
      guard let sum = UInt64(try object.text("digest"), radix: 16) else {
        throw .badField("digest", problem: "is not hexadecimal")
      }
      digest = ShardDigest(keys: keys, elements: Int(try object.counter64("elements")), sum: sum)
    }
    isMissing = object.has("missing") ? try object.flag("missing") : false
    isOlder = object.has("older") ? try object.flag("older") : false
    var list = try object.list("parts")
    while let part = try list.object() {
      let name = PartFormat.name(shard, number: parts.count + 1)
      let checksum = UInt32(try part.text("checksum"), radix: 16)
      guard try part.text("name") == name, let checksum else {
        throw .badField("parts", problem: "has another name or checksum than any part")
      }
      parts.append(
        BackupPart(name: name, bytes: Int(try part.counter64("bytes")), checksum: checksum))
    }
  }
}

extension JSONObject {
  /// Such numbers never reach the upper half of their range.
  fileprivate func counter64(_ name: StaticString) throws(JSONError) -> UInt64 {
    try whole(name, max: UInt64(Int64.max) / 8_192)
  }
}

private func hexadecimal(_ checksum: UInt32) -> String {
  padded(String(checksum, radix: 16), to: 8)
}
