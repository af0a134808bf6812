import Glibc
import KVArguments

/// A date with a time as people type it: RFC 3339, also with a space and without seconds or a zone.
struct TypedTime: Equatable {
  /// Since 1970. A time without a zone counts as UTC.
  let seconds: UInt64
  /// Within that second; `nil`: it has no fraction.
  let millisecond: UInt64?
  let hasZone: Bool

  /// `nil`: this is no such text, the day does not exist, or it is before 1970.
  init?(_ text: String) {
    let form =
      #/
      (\d{4})-(\d\d?)-(\d\d?) (?:T|\s+) (\d\d?):(\d\d) (?::(\d\d)(?:[.,](\d+))?)? \s*
      (Z|UTC|GMT|([+\-])([01]\d)(?::?([0-5]\d))?)?
      /#
    guard let found = trimmed(text).uppercased().wholeMatch(of: form.asciiOnlyDigits()) else {
      return nil
    }
    func number(_ digits: Substring?) -> Int32 { digits.flatMap { Int32($0) } ?? 0 }
    var time = tm()
    (time.tm_year, time.tm_mon) = (number(found.1) - 1_900, number(found.2) - 1)
    (time.tm_mday, time.tm_hour) = (number(found.3), number(found.4))
    (time.tm_min, time.tm_sec) = (number(found.5), number(found.6))
    let typed = [time.tm_mon, time.tm_mday, time.tm_hour, time.tm_min, time.tm_sec]
    let offset = Int(number(found.10) * 3_600 + number(found.11) * 60) * (found.9 == "-" ? -1 : 1)
    // timegm carries fields that are out of range over into the others.
    guard let seconds = UInt64(exactly: timegm(&time) - offset),
      typed == [time.tm_mon, time.tm_mday, time.tm_hour, time.tm_min, time.tm_sec]
    else { return nil }
    (self.seconds, hasZone) = (seconds, found.8 != nil)
    millisecond = found.7.flatMap { UInt64(($0 + "00").prefix(3)) }
  }
}
