import Access
import Arguments
import Basics
import Daemon
import Glibc
import RedisCommands
import RedisPort
import Settings
import ShardKVServer

extension RedisSettings {
  /// Throws if a password cannot be read, or a user is invalid.
  init(_ settings: EffectiveSettings) throws(UsageError) {
    self.init()
    routing = settings["redis-routing"].flatMap { Routing(rawValue: $0) } ?? routing
    accounts.password = try settings.secret("redis-password-file")
    accounts.users = try settings.users(
      beside: accounts.password == nil ? nil : "redis-password-file"
    ) { file, setting throws(UsageError) in
      try Secret.read(file, "password", of: setting, "shardkv-server")
    }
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
}

extension EffectiveSettings {
  /// The first line of the file that a setting names.
  func secret(_ name: String) throws(UsageError) -> [UInt8]? {
    guard let file = self[name] else { return nil }
    return try Secret.read(file, "password", of: name, "shardkv-server")
  }
}

extension ProgramFacts {
  fileprivate static func ofThisProcess() -> ProgramFacts {
    var facts = ProgramFacts()
    facts.version = programVersion
    facts.runID = (0..<5).map { _ in
      padded(String(UInt32.random(in: 0 ... .max), radix: 16), to: 8)
    }.joined()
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
