import KVSimulation
import Testing

struct AppendHistoryTests {
  private static func transaction(
    _ token: String, _ time: ClosedRange<UInt64>, appends: [String] = [],
    reads: KeyValuePairs<String, String> = [:], _ fate: AppendHistory.Transaction.Fate = .committed
  ) -> AppendHistory.Transaction {
    var transaction = AppendHistory.Transaction(token: token + " ", call: time.lowerBound)
    (transaction.appended, transaction.reads) = (appends, reads.map { ($0.key, $0.value) })
    (transaction.fate, transaction.end) = (fate, fate == .unknown ? .max : time.upperBound)
    return transaction
  }

  private static func isFine(_ final: [String: String], _ all: AppendHistory.Transaction...) -> Bool
  {
    var history = AppendHistory()
    history.transactions = all
    return history.problem(final: final) == nil
  }

  private static let write = transaction("1", 1...4, appends: ["a", "b"])
  private static let written = ["a": "1 ", "b": "1 "]

  @Test func aReadSeesAllOrNothing() {
    for (a, b) in [("", ""), ("1 ", "1 "), ("1 ", ""), ("", "1 ")] {
      let read = Self.transaction("2", 2...3, reads: ["a": a, "b": b])
      #expect(Self.isFine(Self.written, Self.write, read) == (a == b))
    }
  }

  @Test func aLaterReadSeesTheWrite() {
    #expect(!Self.isFine(Self.written, Self.write, Self.transaction("2", 5...6, reads: ["b": ""])))
  }

  @Test func writesHaveOneOrder() {
    let other = Self.transaction("2", 1...4, appends: ["a", "b"])
    #expect(Self.isFine(["a": "2 1 ", "b": "2 1 "], Self.write, other))
    #expect(!Self.isFine(["a": "1 2 ", "b": "2 1 "], Self.write, other))
  }

  @Test func aWriteIsThereOnceOrNotAtAll() {
    let unknown = Self.transaction("1", 1...4, appends: ["a", "b"], .unknown)
    #expect(Self.isFine([:], unknown) && Self.isFine(Self.written, unknown))
    #expect(!Self.isFine(["a": "1 "], unknown) && !Self.isFine([:], Self.write))
    #expect(!Self.isFine(["a": "1 1 ", "b": "1 "], Self.write))
    #expect(
      !Self.isFine(Self.written, Self.transaction("1", 1...4, appends: ["a", "b"], .aborted)))
  }
}
