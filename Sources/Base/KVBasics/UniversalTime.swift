/// A time in the form of RFC 3339, in UTC, exact to the second.
package struct UniversalTime: Sendable {
  package var text: String

  /// The date of a day; 0 is that of 1970-01-01.
  package static func date(ofDay number: UInt64) -> (year: UInt64, month: UInt64, day: UInt64) {
    // Years that begin in March, so that a leap day is the last day of its year, counted from the
    // year 0; 400 of them have 146,097 days.
    let days = number + 719_468
    let (era, dayOfEra) = days.quotientAndRemainder(dividingBy: 146_097)
    let leapDays = dayOfEra / 1_460 - dayOfEra / 36_524 + dayOfEra / 146_096
    let yearOfEra = (dayOfEra - leapDays) / 365
    let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
    let month = (5 * dayOfYear + 2) / 153
    let day = dayOfYear - (153 * month + 2) / 5 + 1
    let year = 400 * era + yearOfEra + (month < 10 ? 0 : 1)
    return (year, month < 10 ? month + 3 : month - 9, day)
  }

  /// Milliseconds since 1970.
  package init(milliseconds: UInt64) {
    let seconds = milliseconds / 1_000
    let (year, month, day) = Self.date(ofDay: seconds / 86_400)
    let date = [month, day].map { "-" + padded("\($0)", to: 2) }
    let clock = [seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60].map {
      padded("\($0)", to: 2)
    }
    text = padded("\(year)", to: 4) + date.joined() + "T" + clock.joined(separator: ":") + "Z"
  }
}
