"""One module for each program. Each defines PROGRAM, a `harness.Program`, and is found by being in this folder."""
