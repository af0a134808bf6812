extension FixedWidthInteger {
  /// The product, or the largest number if it would overflow. For factors that are not negative.
  package func multipliedClamped(by factor: Self) -> Self {
    let (product, overflows) = multipliedReportingOverflow(by: factor)
    return overflows ? .max : product
  }

  /// The sum, or the largest number if it would overflow. For numbers that are not negative.
  package func addingClamped(_ other: Self) -> Self {
    let (sum, overflows) = addingReportingOverflow(other)
    return overflows ? .max : sum
  }
}
