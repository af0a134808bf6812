/// The valid settings with all mistakes. Callers can add mistakes from further checks, so that the
/// user sees all at once.
package struct SettingsReading: Sendable {
  /// See ``EffectiveSettings/isUnreadable(_:)``.
  package let settings: EffectiveSettings
  private var problems: [SettingsProblem] = []
  /// Settings that are valid but hardly do what was meant, each with its place.
  package private(set) var warnings: [String] = []
  private var ofFile: [TextProblem]
  private let file: String

  init(_ settings: EffectiveSettings, ofFile: [TextProblem], file: String) {
    self.settings = settings
    self.ofFile = ofFile
    self.file = file
  }

  /// Adds a mistake, unless the same one is there already. For a default, the mistake is that the
  /// value is missing: in the file, if there is one.
  package mutating func complain(_ origin: SettingOrigin, _ message: String) {
    if case .file(_, let position) = origin {
      let problem = TextProblem(position, message)
      if !ofFile.contains(problem) { ofFile.append(problem) }
      return
    }
    let isInFile = origin == .fallback && !file.isEmpty
    let place = isInFile ? file : "\(origin == .fallback ? .command(.operands) : origin)"
    let problem = SettingsProblem(place: place, message: message, isInFile: isInFile)
    if !problems.contains(problem) { problems.append(problem) }
  }

  /// Adds a warning, unless the same one is there already.
  package mutating func warn(_ origin: SettingOrigin, _ message: String) {
    let warning: String = "\(origin): \(message)"
    if !warnings.contains(warning) { warnings.append(warning) }
  }

  /// The settings. Throws if there are mistakes.
  package func checked() throws(SettingsError) -> EffectiveSettings {
    let all =
      problems
      + ofFile.sorted { $0.position < $1.position }.map {
        SettingsProblem(place: "\(file):\($0.position)", message: $0.message, isInFile: true)
      }
    guard all.isEmpty else { throw SettingsError(problems: all) }
    return settings
  }
}
