#include "course/playground/exports.h"

#include <string.h>

#include "base/assert.h"
#include "base/mutant_table.h"
#include "kv_error.h"
#include "course/playground/recorder.h"
#include "sim/run.h"
#include "sim/scenarios/scenario.h"

static bool enable_bug(const char *name)
{
#ifdef MUTANTS
#define MUTANT_NAME(bug, text) [MUTANT_##bug] = #bug,
    static const char *const names[] = {[MUTANT_none] = "", MUTANT_TABLE(MUTANT_NAME)};
#undef MUTANT_NAME
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            mutant_awake = (int)i;
            return true;
        }
    }
#endif
    return !name[0];
}

bool playground_record(char *text)
{
    static struct script script;
    const char *invalid = script_parse(text, &script);
    if (!invalid && !enable_bug(script.bug))
        invalid = script.bug;
    if (invalid) {
        fprintf(stderr, "invalid script: %s\n", invalid);
        return false;
    }
    /* If an assertion fails, the page still gets every line up to that point. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    record_script(&script, stdout);
    return true;
}

uint64_t playground_trace(uint32_t seed, const char *topology, const char *scenario)
{
    struct run_config config = {
        .seed = seed, .classes = FAULT_ALL, .ops = 1200, .seconds = 45, .scenario = scenario_find(scenario)};
    KV_ASSERT(topology_parse(topology, &config.topology) == KV_OK && (config.scenario || !scenario[0]));
    struct run_result result;
    run_seed(&config, &result);
    uint64_t trace = result.trace;
    run_result_deinit(&result);
    return trace;
}
