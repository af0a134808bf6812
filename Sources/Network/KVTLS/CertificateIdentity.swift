extension TLSSettings {
  /// The common name in ``certificate``; `nil`: it has none, or cannot be read.
  package var commonName: String? {
    guard let certificate, let library = try? OpenSSL.shared.get() else { return nil }
    let chain = library.readCertificates(in: certificate)
    defer { for one in chain { library.certificates.free(one) } }
    return chain.first.flatMap(library.ownName)
  }
}

extension OpenSSL {
  /// The public keys of the certificates in a PEM file. They identify authorities even after their
  /// certificates were renewed.
  func publicKeys(in file: String) -> Set<[UInt8]> {
    let all = readCertificates(in: file)
    defer { for one in all { certificates.free(one) } }
    return Set(all.compactMap(publicKey))
  }

  func publicKey(of certificate: Handle) -> [UInt8]? {
    guard let bits = certificates.publicKey(certificate) else { return nil }
    let count = Int(certificates.textLength(bits))
    return Array(UnsafeBufferPointer(start: certificates.text(bits), count: count))
  }
}
