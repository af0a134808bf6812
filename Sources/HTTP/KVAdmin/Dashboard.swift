/// Pages for browsers, each in one file.
package enum Dashboard {
  /// A page with the styles and the script that all have in common, at the two places where it
  /// says so.
  package static func page(_ content: String) -> [UInt8] {
    let shared = [
      ("/* shared style */\n", EmbeddedFiles.style_css),
      ("/* shared script */\n", EmbeddedFiles.page_js),
    ]
    return Array(shared.reduce(content) { $0.replacing($1.0, with: $1.1) }.utf8)
  }
}
