import KVHTTPProxy
import KVProxyOptions
import Testing

/// Valid settings that are easy to misunderstand.
struct WarningTests {
  private let proxy = ModeReader(table: HTTPTable.table) { reading in
    let settings = HTTPProxySettings(&reading)
    return (settings: settings, warnings: reading.warnings)
  }

  private static func file(proxy: String = "", pool: String = "", path: String = "/b") -> String {
    """
    backends = ["a:1"]
    [proxy]
    \(proxy)
    [[pools]]
    name = "b"
    backends = ["b:1"]
    \(pool)
    [[routes]]
    pool = "b"
    path = "\(path)"
    """
  }

  @Test(arguments: [
    (file(proxy: "hash-key = 'target'"), "hash-key has no effect"),
    (file(proxy: "balance = 'random'", pool: "hash-key = 'target'"), "hash-key has no effect"),
    (file(proxy: "hash-key = 'target'", pool: "balance = 'hash'"), ""),
    (file(pool: "balance = 'hash'\nhash-key = 'header:X User'"), "not a valid name"),
    (file(path: "/b/*"), "not a wildcard"), (file(path: "/a%20b"), "after decoding"),
    (file(proxy: "sticky-cookie = 'at'", pool: "sticky-cookie = 'at'"), "both set the cookie"),
    (file(proxy: "sticky-cookie = 'at'"), ""), (file() + "\nhost = '*.'", "not a host name"),
    (file() + "\nhost = 'a'\n[[routes]]\npool = 'b'\npath = '/b/'\nhost = 'a.'", "no requests"),
    (file(proxy: "sticky-cookie-secure = 'always'"), "without sticky-cookie"),
    (file().replacing("\"b:1\"", with: "{address = 'b:1', weight = 0}"), "have weight 0"),
    (
      file(pool: "sticky-cookie = 'at'").replacing(
        "\"b:1\"", with: "{address = 'b:1', backup = true}"), "only backups"
    ),
    (file().replacing("b:1", with: "localhost:81") + "\n[server]\nlisten = ':81'", "own address"),
  ])
  func settingsThatDoNotWorkGetAWarning(text: String, words: String) throws {
    let found = try proxy.given(text).workers.warnings
    #expect(found.map { $0.contains(words) } == (words.isEmpty ? [] : [true]), "\(found)")
  }

  @Test func offAndZeroSwitchOff() throws {
    let text = Self.file(
      proxy: "sticky-cookie = 'at'\nsticky-cookie-same-site = 'none'",
      pool: "sticky-cookie = 'Off'\nbody-bytes = 0")
    let settings = try proxy.given(text, ["--body-bytes=0"]).workers.settings
    #expect(
      settings.pools[0].stickyCookie?.isSecure == true && settings.pools[1].stickyCookie == nil)
    #expect(settings.limits.messages.bodyBytesMax == .max)
    #expect(settings.pools[1].overrides.bodyBytesMax == .max)
  }
}
