import Glibc
import KVFuzzing

// Gives random bytes to the parsers of the Redis protocol. Build and run it with
// Tests/System/simulator/test_fuzz.py.

exit(FuzzProgram<Fuzzer>.main())
