/* Hides the machine's name, which RocksDB writes into every table file. */
#include <stdio.h>
#include <unistd.h>

int gethostname(char *name, size_t size) {
  snprintf(name, size, "fixture");
  return 0;
}
