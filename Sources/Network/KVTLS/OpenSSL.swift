import Glibc

/// Any object of OpenSSL.
typealias Handle = OpaquePointer

/// The functions of the system's OpenSSL 3 that are used here. The library is loaded when it is
/// first needed, so it is not required for building, or for running without TLS.
///
/// The functions have the types in the library's manual (section 3ssl), and the numbers are those
/// in the headers of `libssl.so.3`.
final class OpenSSL: Sendable {
  let contexts: ContextFunctions
  let sessions: SessionFunctions
  let buffers: BufferFunctions
  let certificates: CertificateFunctions
  let errors: ErrorFunctions

  /// The only instance in this process.
  static let shared = Result { () throws(TLSFailure) in try OpenSSL("libssl.so.3") }

  /// - Parameter name: the library's file, which also loads `libcrypto.so.3`.
  /// - Throws: if the file or a function is missing, with the name of the package to install.
  init(_ name: String) throws(TLSFailure) {
    let library = try Library(name)
    contexts = try ContextFunctions(library)
    sessions = try SessionFunctions(library)
    buffers = try BufferFunctions(library)
    certificates = try CertificateFunctions(library)
    errors = try ErrorFunctions(library)
    // At the end of the process, the library's clean-up would free what other threads still use.
    let start: @convention(c) (UInt64, Handle?) -> Int32 = try library.find("OPENSSL_init_ssl")
    let withoutCleanUp: UInt64 = 0x0008_0000
    guard start(withoutCleanUp, nil) == 1 else { throw TLSFailure("OpenSSL cannot be initialized") }
  }

  /// A library that stays loaded for as long as the process runs.
  struct Library {
    private let name: String
    private let handle: UnsafeMutableRawPointer

    fileprivate init(_ name: String) throws(TLSFailure) {
      // Resolve all symbols now, and not in the middle of a session.
      guard let handle = dlopen(name, RTLD_NOW | RTLD_LOCAL) else {
        throw Self.missing(dlerror().map { String(cString: $0) } ?? name)
      }
      self.name = name
      self.handle = handle
    }

    func find<Function>(_ symbol: String) throws(TLSFailure) -> Function {
      guard let address = dlsym(handle, symbol) else {
        throw Self.missing("\(name) has no function \(symbol)")
      }
      return unsafeBitCast(address, to: Function.self)
    }

    private static func missing(_ what: String) -> TLSFailure {
      TLSFailure("TLS needs OpenSSL 3: install the package libssl3 (\(what))")
    }
  }
}

/// The problem in words, for the log.
package struct TLSFailure: Error, Hashable, Sendable, CustomStringConvertible {
  package let description: String
  init(_ description: String) { self.description = description }
}

// MARK: Functions

/// Contexts: SSL_CTX_new(3ssl) and their settings.
struct ContextFunctions: Sendable {
  let serverMethod: @convention(c) () -> Handle?
  let clientMethod: @convention(c) () -> Handle?
  let new: @convention(c) (Handle?) -> Handle?
  let free: @convention(c) (Handle?) -> Void
  let control: @convention(c) (Handle?, Int32, Int, UnsafeMutableRawPointer?) -> Int
  let setOptions: @convention(c) (Handle?, UInt64) -> UInt64
  let useChain: @convention(c) (Handle?, UnsafePointer<CChar>) -> Int32
  let useKey: @convention(c) (Handle?, UnsafePointer<CChar>, Int32) -> Int32
  let setPassphrase: @convention(c) (Handle?, PassphraseAnswer?) -> Void
  let trust: @convention(c) (Handle?, UnsafePointer<CChar>) -> Int32
  let trustSystem: @convention(c) (Handle?) -> Int32
  let readNames: @convention(c) (UnsafePointer<CChar>) -> Handle?
  let setNames: @convention(c) (Handle?, Handle?) -> Void
  let setVerify: @convention(c) (Handle?, Int32, VerifyAnswer?) -> Void
  let setPurpose: @convention(c) (Handle?, UnsafePointer<UInt8>, UInt32) -> Int32
  let chooseProtocol: @convention(c) (Handle?, ProtocolAnswer?, UnsafeMutableRawPointer?) -> Void

  typealias ProtocolAnswer =
    @convention(c) (
      Handle?, UnsafeMutablePointer<UnsafePointer<UInt8>?>?, UnsafeMutablePointer<UInt8>?,
      UnsafePointer<UInt8>?, UInt32, UnsafeMutableRawPointer?
    ) -> Int32
  typealias PassphraseAnswer =
    @convention(c) (
      UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?
    ) -> Int32
  typealias VerifyAnswer = @convention(c) (Int32, Handle?) -> Int32

  fileprivate init(_ library: OpenSSL.Library) throws(TLSFailure) {
    serverMethod = try library.find("TLS_server_method")
    clientMethod = try library.find("TLS_client_method")
    new = try library.find("SSL_CTX_new")
    free = try library.find("SSL_CTX_free")
    control = try library.find("SSL_CTX_ctrl")
    setOptions = try library.find("SSL_CTX_set_options")
    useChain = try library.find("SSL_CTX_use_certificate_chain_file")
    useKey = try library.find("SSL_CTX_use_PrivateKey_file")
    setPassphrase = try library.find("SSL_CTX_set_default_passwd_cb")
    trust = try library.find("SSL_CTX_load_verify_file")
    trustSystem = try library.find("SSL_CTX_set_default_verify_paths")
    readNames = try library.find("SSL_load_client_CA_file")
    setNames = try library.find("SSL_CTX_set_client_CA_list")
    setVerify = try library.find("SSL_CTX_set_verify")
    setPurpose = try library.find("SSL_CTX_set_session_id_context")
    chooseProtocol = try library.find("SSL_CTX_set_alpn_select_cb")
  }
}

/// Sessions: SSL_new(3ssl) and their functions.
struct SessionFunctions: Sendable {
  let new: @convention(c) (Handle?) -> Handle?
  let free: @convention(c) (Handle?) -> Void
  let control: @convention(c) (Handle?, Int32, Int, UnsafeMutableRawPointer?) -> Int
  let setBuffers: @convention(c) (Handle?, Handle?, Handle?) -> Void
  let accept: @convention(c) (Handle?) -> Void
  let connect: @convention(c) (Handle?) -> Void
  let expectName: @convention(c) (Handle?, UnsafePointer<CChar>) -> Int32
  let setNameFlags: @convention(c) (Handle?, UInt32) -> Void
  let parameters: @convention(c) (Handle?) -> Handle?
  let expectAddress: @convention(c) (Handle?, UnsafePointer<CChar>) -> Int32
  let setOwner: @convention(c) (Handle?, Int32, UnsafeMutableRawPointer?) -> Int32
  let owner: @convention(c) (Handle?, Int32) -> UnsafeMutableRawPointer?
  let shakeHands: @convention(c) (Handle?) -> Int32
  let read: @convention(c) (Handle?, UnsafeMutableRawPointer?, Int32) -> Int32
  let write: @convention(c) (Handle?, UnsafeRawPointer?, Int32) -> Int32
  let shutdown: @convention(c) (Handle?) -> Int32
  let error: @convention(c) (Handle?, Int32) -> Int32
  let version: @convention(c) (Handle?) -> UnsafePointer<CChar>?
  let isResumed: @convention(c) (Handle?) -> Int32
  let certificate: @convention(c) (Handle?) -> Handle?
  let verifiedChain: @convention(c) (Handle?) -> Handle?

  fileprivate init(_ library: OpenSSL.Library) throws(TLSFailure) {
    new = try library.find("SSL_new")
    free = try library.find("SSL_free")
    control = try library.find("SSL_ctrl")
    setBuffers = try library.find("SSL_set_bio")
    accept = try library.find("SSL_set_accept_state")
    connect = try library.find("SSL_set_connect_state")
    expectName = try library.find("SSL_set1_host")
    setNameFlags = try library.find("SSL_set_hostflags")
    parameters = try library.find("SSL_get0_param")
    expectAddress = try library.find("X509_VERIFY_PARAM_set1_ip_asc")
    setOwner = try library.find("SSL_set_ex_data")
    owner = try library.find("SSL_get_ex_data")
    shakeHands = try library.find("SSL_do_handshake")
    read = try library.find("SSL_read")
    write = try library.find("SSL_write")
    shutdown = try library.find("SSL_shutdown")
    error = try library.find("SSL_get_error")
    version = try library.find("SSL_get_version")
    isResumed = try library.find("SSL_session_reused")
    certificate = try library.find("SSL_get0_peer_certificate")
    verifiedChain = try library.find("SSL_get0_verified_chain")
  }
}

/// Files, and memory buffers between a session and its owner, BIO_s_mem(3ssl).
struct BufferFunctions: Sendable {
  let inMemory: @convention(c) () -> Handle?
  let file: @convention(c) (UnsafePointer<CChar>, UnsafePointer<CChar>) -> Handle?
  let new: @convention(c) (Handle?) -> Handle?
  let free: @convention(c) (Handle?) -> Int32
  let read: @convention(c) (Handle?, UnsafeMutableRawPointer?, Int32) -> Int32
  let write: @convention(c) (Handle?, UnsafeRawPointer?, Int32) -> Int32

  fileprivate init(_ library: OpenSSL.Library) throws(TLSFailure) {
    inMemory = try library.find("BIO_s_mem")
    file = try library.find("BIO_new_file")
    new = try library.find("BIO_new")
    free = try library.find("BIO_free")
    read = try library.find("BIO_read")
    write = try library.find("BIO_write")
  }
}

/// Certificates, and the results of their verification: X509_STORE_CTX_get_error(3ssl).
struct CertificateFunctions: Sendable {
  /// Reads the next certificate in a file, including trusted ones.
  let read:
    @convention(c) (
      Handle?, UnsafeMutablePointer<Handle?>?, ContextFunctions.PassphraseAnswer?,
      UnsafeMutableRawPointer?
    ) -> Handle?
  let free: @convention(c) (Handle?) -> Void
  /// 0 if the first certificate may have signed the second.
  let checkIssued: @convention(c) (Handle?, Handle?) -> Int32
  /// The bits of the purposes that a certificate may be used for; all if it names none.
  let extendedUsage: @convention(c) (Handle?) -> UInt32
  let sessionPlace: @convention(c) () -> Int32
  let verifiedFor: @convention(c) (Handle?, Int32) -> Handle?
  let finding: @convention(c) (Handle?) -> Int32
  let faulty: @convention(c) (Handle?) -> Handle?
  let findingText: @convention(c) (Int) -> UnsafePointer<CChar>?
  let `extension`:
    @convention(c) (
      Handle?, Int32, UnsafeMutablePointer<Int32>?, UnsafeMutablePointer<Int32>?
    ) -> Handle?
  let count: @convention(c) (Handle?) -> Int32
  let element: @convention(c) (Handle?, Int32) -> Handle?
  let nameValue: @convention(c) (Handle?, UnsafeMutablePointer<Int32>?) -> Handle?
  let freeNames: @convention(c) (Handle?) -> Void
  let publicKey: @convention(c) (Handle?) -> Handle?
  let subject: @convention(c) (Handle?) -> Handle?
  let issuer: @convention(c) (Handle?) -> Handle?
  let entryIndex: @convention(c) (Handle?, Int32, Int32) -> Int32
  let entry: @convention(c) (Handle?, Int32) -> Handle?
  let entryText: @convention(c) (Handle?) -> Handle?
  let text: @convention(c) (Handle?) -> UnsafePointer<UInt8>?
  let textLength: @convention(c) (Handle?) -> Int32
  let validUntil: @convention(c) (Handle?) -> Handle?
  let validFrom: @convention(c) (Handle?) -> Handle?
  let time: @convention(c) (Handle?, UnsafeMutablePointer<tm>?) -> Int32

  fileprivate init(_ library: OpenSSL.Library) throws(TLSFailure) {
    read = try library.find("PEM_read_bio_X509_AUX")
    free = try library.find("X509_free")
    checkIssued = try library.find("X509_check_issued")
    extendedUsage = try library.find("X509_get_extended_key_usage")
    sessionPlace = try library.find("SSL_get_ex_data_X509_STORE_CTX_idx")
    verifiedFor = try library.find("X509_STORE_CTX_get_ex_data")
    finding = try library.find("X509_STORE_CTX_get_error")
    faulty = try library.find("X509_STORE_CTX_get_current_cert")
    findingText = try library.find("X509_verify_cert_error_string")
    `extension` = try library.find("X509_get_ext_d2i")
    count = try library.find("OPENSSL_sk_num")
    element = try library.find("OPENSSL_sk_value")
    nameValue = try library.find("GENERAL_NAME_get0_value")
    freeNames = try library.find("GENERAL_NAMES_free")
    publicKey = try library.find("X509_get0_pubkey_bitstr")
    subject = try library.find("X509_get_subject_name")
    issuer = try library.find("X509_get_issuer_name")
    entryIndex = try library.find("X509_NAME_get_index_by_NID")
    entry = try library.find("X509_NAME_get_entry")
    entryText = try library.find("X509_NAME_ENTRY_get_data")
    text = try library.find("ASN1_STRING_get0_data")
    textLength = try library.find("ASN1_STRING_length")
    validUntil = try library.find("X509_get0_notAfter")
    validFrom = try library.find("X509_get0_notBefore")
    time = try library.find("ASN1_TIME_to_tm")
  }
}

/// The errors of the calling thread: ERR_get_error(3ssl).
struct ErrorFunctions: Sendable {
  let clear: @convention(c) () -> Void
  let first: @convention(c) () -> UInt
  let reason: @convention(c) (UInt) -> UnsafePointer<CChar>?

  fileprivate init(_ library: OpenSSL.Library) throws(TLSFailure) {
    clear = try library.find("ERR_clear_error")
    first = try library.find("ERR_peek_error")
    reason = try library.find("ERR_reason_error_string")
  }
}
