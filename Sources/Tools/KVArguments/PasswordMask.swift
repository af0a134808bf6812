/// A message without the passwords of URLs among the arguments. Errors quote an argument that
/// stands in the wrong place, or its beginning.
package func maskingPasswords(in message: String, of arguments: [String]) -> String {
  arguments.reduce(message) { message, argument in
    guard let mark = argument.firstRange(of: "//") ?? argument.firstRange(of: ":/"),
      let end = argument[mark.upperBound...].lastIndex(of: "@")
    else { return message }
    // Without a colon, the whole login may be the password.
    let colon = argument[mark.upperBound..<end].firstIndex(of: ":")
    let start = colon.map(argument.index(after:)) ?? mark.upperBound
    let (lead, password) = (argument[mark.lowerBound..<start], argument[start..<end])
    // Flags end at an equals sign, and items of lists at a comma.
    let cuts = password.indices.filter { "=,".contains(password[$0]) } + [end]
    return cuts.filter { $0 > start }.reversed().reduce(message) { message, cut in
      message.replacing(String(lead + password[..<cut]), with: "\(lead)***")
    }
  }
}
