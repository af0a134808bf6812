import Foundation

/// Checks of the Markdown pages.
enum Pages {
  /// Links to files or sections that do not exist.
  /// - Parameter text: the content of a file, empty unless it is a page; `nil`: it does not exist.
  static func brokenLinks(_ file: SourceFile, text: (String) -> String?) -> [String] {
    file.text.matches(of: #/\]\(([^)#\s]*)(?:#([^)]*))?\)/#).compactMap { match in
      let link = String(match.1)
      guard !link.contains("://"), !link.hasPrefix("mailto:") else { return nil }
      guard let target = link.isEmpty ? file.text : text(resolve(link, from: file.path)) else {
        return "\(file.path): \(link) leads nowhere"
      }
      guard let section = match.2, !anchors(target).contains(String(section)) else { return nil }
      return "\(file.path): \(link) has no section #\(section)"
    }
  }

  private static func resolve(_ link: String, from path: String) -> String {
    var parts = link.hasPrefix("/") ? [] : Array(path.split(separator: "/").dropLast())
    for part in link.split(separator: "/") {
      if part == ".." { _ = parts.popLast() } else if part != "." { parts.append(part) }
    }
    return parts.joined(separator: "/")
  }

  /// The names that GitHub gives the headings of a page.
  private static func anchors(_ text: String) -> Set<String> {
    var isCode = false
    var found: Set<String> = []
    for line in text.split(separator: "\n") {
      if line.hasPrefix("```") { isCode.toggle() }
      guard !isCode, line.hasPrefix("#") else { continue }
      let title = line.drop { $0 == "#" }.dropFirst().lowercased()
      found.insert(
        title.filter { $0.isLetter || $0.isNumber || " -_".contains($0) }.replacing(" ", with: "-"))
    }
    return found
  }
}
