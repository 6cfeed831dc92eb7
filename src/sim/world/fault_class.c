/* The names of the fault classes. */
#include "sim/world/fault.h"

static const struct {
    const char *word, *text;
    enum tally_item shows;
} classes[FAULT_CLASSES] = {
#define FAULT_ROW(name, word, text, shows) {word, text, TALLY_##shows},
    FAULT_TABLE(FAULT_ROW)
#undef FAULT_ROW
};

const char *fault_word(enum fault_class c)
{
    return classes[c].word;
}

const char *fault_text(enum fault_class c)
{
    return classes[c].text;
}

enum tally_item fault_shows(enum fault_class c)
{
    return classes[c].shows;
}
