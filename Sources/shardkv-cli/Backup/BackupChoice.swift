import Glibc
import KVArguments
import KVBackup
import KVBasics

let untilFlag = Flag(
  "until", value: "TIME", variable: "",
  help: "Ignore incremental backups that began after this time, such as 2026-12-20T14:02Z.")

/// Which backup of a chain `restore` and `backup verify` read.
extension App {
  /// The value of `--until` in milliseconds since 1970. Without a fraction, the end of its second.
  func until() throws(Failure) -> UInt64? {
    guard let text = parsed["until"] else { return nil }
    guard let time = TypedTime(text) else {
      throw Failure(
        .usage,
        "--until: '\(text)' is not a date with a time, such as 2026-12-20T14:02Z or "
          + "'2026-12-20 15:02 +01:00'")
    }
    var (seconds, local) = (time_t(time.seconds), tm())
    tzset()
    localtime_r(&seconds, &local)
    guard time.hasZone || local.tm_gmtoff == 0 else {
      let parts = [abs(local.tm_gmtoff) / 3_600, abs(local.tm_gmtoff) / 60 % 60]
      let offset = parts.map { padded("\($0)", to: 2) }.joined(separator: ":")
      throw Failure(
        .usage,
        "--until: '\(text)' has no time zone. Add Z for UTC, which 'backup list' shows, or "
          + "\(local.tm_gmtoff < 0 ? "-" : "+")\(offset) for the time of this machine.")
    }
    return time.seconds * 1_000 + (time.millisecond ?? 999)
  }

  /// Tells the user what to know about the newest backup of a chain. Throws if it is too late.
  static func check(_ chain: BackupChain, until: UInt64?) throws(Failure) {
    let newest = chain.newest
    if let until {
      guard newest.began <= until else {
        throw Failure(
          .no,
          "the full backup is from \(newest.time), which is after "
            + "\(UniversalTime(milliseconds: until).text): name an earlier folder")
      }
      Console.message("Using the backup from \(newest.time), with \(counted(newest.keys)).")
      if newest.ended / 1_000 > until / 1_000 {
        let end = UniversalTime(milliseconds: newest.ended).text
        Console.message("It ran until \(end), so it can contain changes up to then.")
      }
    }
    if let earlier = chain.lastBeforeLoss { Console.message(warning(ofLossSince: earlier, newest)) }
  }

  static func warning(ofLossSince earlier: BackupManifest, _ newest: BackupManifest) -> String {
    // The next backup may be of the same second.
    let time = "\(earlier.time.dropLast()).\(padded("\(earlier.began % 1_000)", to: 3))Z"
    return
      "Warning: most keys have gone. This backup has \(grouped(newest.keys)), and an earlier one "
      + "\(grouped(earlier.keys)), which 'restore --until \(time)' brings back."
  }
}

extension BackupManifest {
  /// When the backup began.
  var time: String { UniversalTime(milliseconds: began).text }
}
