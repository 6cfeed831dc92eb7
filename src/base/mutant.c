#include "base/mutant_table.h"

#ifdef MUTANTS
int mutant_awake = MUTANT_none; /* the one global of the pure part: no other build has it */

#define DEFINE_NUMBER(name, text) const int mutant_number_##name = MUTANT_##name;
MUTANT_EVERY_TABLE(DEFINE_NUMBER)
#else
typedef int mutants_are_not_built; /* a file may not be empty */
#endif
