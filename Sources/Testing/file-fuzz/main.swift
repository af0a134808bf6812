import Glibc
import KVFuzzing

// Gives damaged and random bytes to the code that reads data folders. Build and run it with
// Tests/System/simulator/test_fuzz.py.

exit(FuzzProgram<FileFuzzer>.main())
