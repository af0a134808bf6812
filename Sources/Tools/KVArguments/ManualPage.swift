/// A page for `man`, in the macros of man(7).
package struct ManualPage: Sendable {
  /// Without the last newline.
  package private(set) var text: String

  /// - Parameters:
  ///   - section: 1 for commands, 5 for files, 8 for servers.
  ///   - summary: for `apropos`, without a full stop.
  package init(_ name: String, section: Int, summary: String) {
    let title = Self.quoted(name.uppercased())
    text = ".TH \(title) \(section) \"\" shardkv\n.SH NAME\n"
    text += "\(Self.escaped(name)) \\- \(Self.escaped(summary))"
  }

  package mutating func heading(_ title: String) { add(".SH \(Self.quoted(title.uppercased()))") }

  package mutating func subheading(_ title: String) { add(".SS \(Self.quoted(title))") }

  package mutating func paragraph(_ text: String) {
    add(".PP")
    add(Self.line(text))
  }

  /// A term with its explanation. The first word is bold, the others are italic.
  package mutating func item(_ term: String, _ text: String) {
    let words = term.split(separator: " ", maxSplits: 1).map(String.init)
    add(".TP")
    if words.count == 2 {
      add(".BI \(Self.quoted(words[0] + " ")) \(Self.quoted(words[1]))")
    } else {
      add(".B \(Self.quoted(term))")
    }
    add(Self.line(text))
  }

  /// Preformatted lines.
  package mutating func example(_ lines: [String]) {
    add(".PP\n.RS 4\n.nf")
    for line in lines { add(Self.line(line)) }
    add(".fi\n.RE")
  }

  /// Fills paragraphs anew, but keeps indented lines.
  package mutating func prose(_ text: String) {
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    let margin =
      lines.filter { !$0.allSatisfy(\.isWhitespace) }
      .map { $0.prefix { $0 == " " }.count }.min() ?? 0
    add(".PP")
    var isFilled = true
    for line in lines.map({ $0.dropFirst(margin) }) {
      let isBlank = line.allSatisfy(\.isWhitespace)
      let fills = isBlank || line.first != " " && !line.hasPrefix("Example")
      if fills != isFilled { add(fills ? ".fi" : ".nf") }
      isFilled = fills
      add(isBlank ? ".PP" : Self.line(String(line)))
    }
    if !isFilled { add(".fi") }
  }

  private mutating func add(_ line: String) { text += "\n" + line }

  /// Escapes a line that would be a roff request.
  private static func line(_ text: String) -> String {
    let escaped = escaped(text)
    return escaped.hasPrefix(".") || escaped.hasPrefix("\\(aq") ? "\\&" + escaped : escaped
  }

  private static func quoted(_ text: String) -> String { "\"\(escaped(text))\"" }

  /// Escapes characters that roff interprets or that some encodings lack.
  private static func escaped(_ text: String) -> String {
    var result = ""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\\": result += "\\e"
      case "-": result += "\\-"
      case "'": result += "\\(aq"
      case "\"": result += "\\(dq"
      case "`": result += "\\(ga"
      case "^": result += "\\(ha"
      case "~": result += "\\(ti"
      case "…": result += "..."
      default:
        if scalar.isASCII {
          result.unicodeScalars.append(scalar)
        } else {
          let digits = String(scalar.value, radix: 16, uppercase: true)
          result += "\\[u\(String(repeating: "0", count: max(0, 4 - digits.count)))\(digits)]"
        }
      }
    }
    return result
  }
}

extension CommandLineTable {
  /// The manual of the program with all its commands.
  /// - Parameter section: 1, or 8 for programs of operators.
  package func manual(section: Int) -> ManualPage {
    var page = ManualPage(program, section: section, summary: summary)
    page.heading("Synopsis")
    page.paragraph("\(program) COMMAND [options]")
    if !examples.isEmpty {
      page.heading("Examples")
      page.example(examples)
    }
    page.heading("Commands")
    for command in commands {
      page.subheading(
        [command.name, command.operands].filter { !$0.isEmpty }.joined(separator: " "))
      page.paragraph(command.summary)
      for flag in command.flags { describe(flag, in: &page) }
      if !command.details.isEmpty { page.prose(command.details) }
    }
    page.heading("Options")
    for flag in flags { describe(flag, in: &page) }
    page.item("--help", "Shows a summary of the program, or of the command that is given with it.")
    page.item("--version", "Shows the version.")
    if !footer.isEmpty {
      page.heading("Notes")
      page.prose(footer)
    }
    return page
  }

  private func describe(_ flag: Flag, in page: inout ManualPage) {
    let short = flag.short.map { "-\($0), " } ?? ""
    let value = flag.placeholder.map { " " + $0 } ?? ""
    let fallback = flag.fallback.map { " The default is \($0)." } ?? ""
    let variable = flag.environmentName.isEmpty ? "" : " Variable: \(flag.environmentName)."
    page.item(short + "--\(flag.name)\(value)", "\(flag.help)\(fallback)\(variable)")
  }
}
