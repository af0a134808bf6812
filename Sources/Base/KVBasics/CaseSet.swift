/// A set of the cases of an enum that has at most 128, as bits.
package struct CaseSet<Case: RawRepresentable<UInt8>>: ExpressibleByArrayLiteral, Hashable, Sendable
{
  private var bits: UInt128 = 0

  package init() {}

  package init(arrayLiteral cases: Case...) { for one in cases { insert(one) } }

  package var isEmpty: Bool { bits == 0 }

  @inline(__always)
  package func contains(_ one: Case) -> Bool { !isEmpty && bits >> one.rawValue & 1 == 1 }

  package mutating func insert(_ one: Case) {
    invariant(one.rawValue < bits.bitWidth, "a set has no room for case \(one.rawValue)")
    bits |= 1 << one.rawValue
  }
}
