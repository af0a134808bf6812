import Glibc
import KVAccess
import KVArguments
import KVBasics
import KVDaemon
import KVNode
import KVRedisCommands
import KVRedisPort
import KVSettings

extension RedisSettings {
  /// Throws if a password cannot be read, or a user is invalid.
  init(_ settings: EffectiveSettings) throws(UsageError) {
    self.init()
    routing = settings["redis-routing"].flatMap { Routing(rawValue: $0) } ?? routing
    pipelineOrder =
      settings["redis-pipeline-order"].flatMap { PipelineOrder(rawValue: $0) } ?? pipelineOrder
    accounts = try Accounts(settings)
    clients.clientsMax = settings.integer("redis-clients-max") ?? clients.clientsMax
    clients.perAddressMax = settings.integer("redis-clients-per-address-max")
    clients.idleMilliseconds =
      settings.milliseconds("redis-idle-timeout") ?? clients.idleMilliseconds
    sizes.valueBytesMax = settings.integer("value-max") ?? sizes.valueBytesMax
    if let most = settings.integer("command-max") {
      // As much for the names of commands and keys as the highest limit leaves.
      sizes.commandBytesMax = most + most / 64
    }
    allowsDebug = settings.isOn("redis-debug")
    runsScripts = settings["redis-scripts"] != "off"
    masterName = settings["redis-master-name"] ?? masterName
    sentinelOffset = settings.integer("redis-sentinel-offset").map { UInt16($0) }
    try checkSentinel(settings)
    if let letters = settings["redis-notify"] {
      guard let known = KeyNotifications(letters) else {
        throw UsageError(
          "redis-notify has a letter without a meaning: '\(letters)'. Valid are K, E, g, $, l, s, "
            + "h, z, x, e, t, d, n, m and A")
      }
      notifications = known
    }
    program = .ofThisProcess()
  }

  private func checkSentinel(_ settings: EffectiveSettings) throws(UsageError) {
    guard let offset = sentinelOffset else { return }
    if masterName.isEmpty || masterName.contains(where: \.isWhitespace) {
      throw UsageError("redis-master-name must be one word, because clients split events at spaces")
    }
    guard let redis = settings["redis-listen"].flatMap({ Endpoint($0) }) else { return }
    let port: UInt16 = try Self.sentinelPort(above: Int(redis.port), by: offset)
    for name in ["listen", "http-listen"]
    where settings[name].flatMap({ Endpoint($0) })?.port == port {
      throw UsageError("--redis-sentinel-offset \(offset) gives the port of --\(name), \(port)")
    }
  }

  /// Throws if there is no such port.
  static func sentinelPort(above redis: Int, by offset: UInt16) throws(UsageError) -> UInt16 {
    if let port = UInt16(exactly: redis + Int(offset)) { return port }
    throw UsageError(
      "--redis-sentinel-offset \(offset) is too large for the Redis port \(redis): no port is "
        + "above 65535")
  }
}

extension EffectiveSettings {
  /// The first line of the file that a setting names, or else of an environment variable.
  func secret(_ name: String, or variable: String) throws(UsageError) -> [UInt8]? {
    guard let file = self[name] else {
      return try Secret.read(variable: variable, "password", "shardkv-server")
    }
    return try Secret.read(file, "password", of: name, "shardkv-server")
  }
}

extension ProgramFacts {
  static func newRunID() -> String {
    (0..<5).map { _ in padded(String(UInt32.random(in: 0 ... .max), radix: 16), to: 8) }.joined()
  }

  fileprivate static func ofThisProcess() -> ProgramFacts {
    var facts = ProgramFacts()
    facts.version = programVersion
    facts.runID = newRunID()
    facts.processID = getpid()
    var system = utsname()
    if uname(&system) == 0 {
      let parts = [text(system.sysname), text(system.release), text(system.machine)]
      facts.operatingSystem = parts.joined(separator: " ")
    }
    return facts
  }

  private static func text<Characters>(_ characters: Characters) -> String {
    withUnsafeBytes(of: characters) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
  }
}

extension ProcessMeasure {
  static func current() -> ProcessMeasure {
    var measure = ProcessMeasure()
    let usage = ProcessUse.resources
    measure.peakMemory = Int64(usage.ru_maxrss) * 1_024
    measure.userSeconds = ProcessUse.seconds(usage.ru_utime)
    measure.systemSeconds = ProcessUse.seconds(usage.ru_stime)
    let page = Int64(max(1, sysconf(Int32(_SC_PAGESIZE))))
    measure.machineMemory = Int64(max(0, sysconf(Int32(_SC_PHYS_PAGES)))) * page
    measure.residentMemory = Int64(clamping: ProcessUse.residentBytes)
    measure.openFiles = ProcessUse.openFiles
    measure.openFilesMax = ProcessUse.openFilesMax
    // The allocator does not report memory in use without its reserves.
    measure.usedMemory = measure.residentMemory
    return measure
  }
}
