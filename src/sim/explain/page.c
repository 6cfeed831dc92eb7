#include "sim/explain/page.h"

#include <ctype.h>

#include "sim/explain/diagram.h"
#include "sim/explain/guarantee.h"
#include "sim/describe.h"
#include "sim/scenarios/scenario.h"

#define STEPS_LISTED_MAX 20u

static const char style[] =
    "body{font:16px/1.45 system-ui,sans-serif;color:#1c2430;background:#fff;margin:24px}"
    "h1{font-size:26px;margin:0 0 8px;color:#b3261e}h1.passes{color:#1b6e3c}h2{font-size:18px;margin:22px 0 "
    "6px}"
    "p,ol,ul,pre,table{max-width:60em;margin:6px 0}td{padding:1px 14px 1px 0;vertical-align:top}"
    "td:first-child{text-align:right;color:#556;font-variant-numeric:tabular-nums;white-space:nowrap}"
    "pre{white-space:pre-wrap;overflow-wrap:anywhere;background:#f3f4f6;padding:10px}a{color:inherit}"
    ".key span{padding:1px 6px;border:1px solid;border-radius:4px;white-space:nowrap;font-size:14px}"
    "svg{display:block;max-width:100%;font:13px "
    "system-ui,sans-serif}svg.lanes{position:sticky;top:0;background:#fff}"
    "@media(max-width:900px){body{margin:12px}svg{max-width:none}}"
    "text{fill:currentColor}.boxed,.number{text-anchor:middle}.end,.time{text-anchor:end}"
    ".name{font-weight:700;font-size:14px}.role,.time{font-size:11px;color:#556}text.pause{font-weight:700}"
    ".label,text.pause{stroke:#fff;stroke-width:5px;stroke-linejoin:round;paint-order:stroke}"
    ".lane{stroke:#b8bfca}path.pause{stroke:#b8bfca;stroke-dasharray:2 5}"
    ".message{fill:currentColor}.message path{fill:none;stroke:currentColor;stroke-width:1.4}"
    ".message .head{fill:currentColor;stroke:none}.undelivered path{stroke-dasharray:5 4}"
    ".message:hover path{stroke-width:3}.lost{color:#b3261e}"
    ".v1{color:#0b5cad}.v2{color:#8a2ba8}.v3{color:#0a7350}.v4{color:#9a5200}.v5{color:#b01868}.v6{color:#"
    "4d6200}"
    ".operation{fill:#e3edfb;background:#e3edfb;stroke:#5b84c4}"
    ".offender{fill:#fde3e1;background:#fde3e1;stroke:#b3261e;stroke-width:1.6}"
    ".disk{fill:#f3f4f6;background:#f3f4f6;stroke:#a9b0bb}.view{fill:#efe9fb;background:#efe9fb;stroke:#"
    "9a86c9}"
    ".fault{fill:#ffe9b8;background:#ffe9b8;stroke:#c48a00}.normal{fill:#e2f4e6;stroke:#5aa46d}"
    ".down{fill:#6b7280;opacity:.55}.remark rect{fill:#fffbe6;stroke:#b3261e}.remark circle{fill:#b3261e}"
    ".remark{scroll-margin-top:40vh}.number{color:#fff;font-weight:700}";

static const char *const backgrounds[] = {
    [FOCUS_KEY] =
        "<li>Every key is stored on its <b>replicas</b>, normally three. A <b>quorum</b> is a majority of "
        "them. The "
        "<b>coordinator</b> of an operation, which is a node or the client itself, sends it to the replicas."
        "<li>Every write has a <b>version</b>, which is a timestamp: <i>t=1250</i> means that the writer's "
        "clock "
        "showed 1250 ms. Later timestamps in the same millisecond have a counter: <i>t=1250 (counter 2)</i>. "
        "A "
        "replica keeps the version with the highest timestamp (<b>last write wins</b>). A delete writes a "
        "<b>tombstone</b>, which is a version like any other."
        "<li>A <b>strict put</b> or delete first asks a quorum for the newest version, and chooses a higher "
        "timestamp. It succeeds when a quorum has acknowledged the write."
        "<li>A <b>strict get</b> asks a quorum (some replicas only for their version) and takes the newest "
        "version. If a quorum does not have that "
        "version "
        "yet, the get writes it to the replicas before it returns (<b>read repair</b>)."
        "<li>If a replica is unreachable or refuses a write, another node may store the write with a "
        "<b>hint</b>, "
        "and pass it on later (<b>hinted handoff</b>). An operation that is not strict counts such nodes "
        "towards "
        "its quorum (<b>sloppy quorum</b>). A strict write also leaves hints, but counts only replicas."
        "<li>A write that gets too few acknowledgements in time may still take effect, so its outcome is "
        "<b>unknown</b>.",
    [FOCUS_MEMBER] = "<li>The nodes detect failures with <b>SWIM</b>. A node pings a member. Without an ack, "
                     "it asks other nodes to "
                     "ping that member (<b>ping-req</b>), and then <b>suspects</b> it. A suspect is declared "
                     "<b>dead</b> after a "
                     "timeout."
                     "<li>Messages carry <b>gossip</b>, which follows the + sign. In <i>n3 suspect #1.4</i>, "
                     "1 counts the starts of "
                     "n3, and 4 is its <b>incarnation number</b>. Higher numbers win. For equal numbers, "
                     "dead wins over suspect, and "
                     "suspect wins over alive."
                     "<li>A member that hears that it is suspect or dead <b>refutes</b> this: it raises its "
                     "incarnation number, and "
                     "gossips that it is alive.",
    [FOCUS_RING] =
        "<li>The <b>ring</b> lists the members of the cluster. Each new ring has the next <b>epoch</b> "
        "number, and is "
        "chosen by <b>Paxos</b>. A ring is shown in brackets, with its size and any change that is under "
        "way; a hash follows."
        "<li>A proposer sends <b>prepare</b> with a <b>ballot</b>: <i>2.n1</i> is round 2 of n1. An acceptor "
        "<b>promises</b> to reject lower ballots, and reports the value that it has accepted, if any."
        "<li>With promises from a majority, the proposer sends <b>accept</b>. It must propose the reported "
        "value with "
        "the highest ballot; only if there is none may it propose its own."
        "<li>A value is <b>chosen</b> when a majority has accepted it. An acceptor syncs its state to disk "
        "before it "
        "replies. A proposer is also an acceptor; its messages to itself are not drawn.",
    [FOCUS_CLOCK] = "<li>Each node has a <b>hybrid logical clock</b>: the maximum of its wall clock and of "
                    "all timestamps that it "
                    "has seen. A logical counter orders the readings within one millisecond."
                    "<li>Every message carries the sender's clock. A node keeps an upper bound of its clock "
                    "on disk, and starts "
                    "from that bound after a restart.",
};

static const char *const sync_rules[] = {
    [SIM_SYNC_ALWAYS] =
        "In this run, a replica must sync a write to its disk before it acknowledges the write.",
    [SIM_SYNC_INTERVAL] =
        "In this run, a replica may acknowledge a write as soon as it has stored it, and syncs its disk "
        "periodically. Only a power cut can undo an unsynced write, so syncs are drawn only for nodes that "
        "lose power.",
    [SIM_SYNC_NONE] = "In this run, a replica may acknowledge a write as soon as it has stored it, and "
                      "leaves the disk sync to "
                      "the operating system. Only a power cut can undo an unsynced write, so syncs are drawn "
                      "only for nodes that lose power.",
};

/* Each of these terms is explained only on a page that uses it. */
static const struct {
    const char *term, *explanation;
} rare_key_terms[] = {
    {"epoch", "<li>The <b>ring</b> assigns keys to their replicas. Every change of the ring, such as a new "
              "node, raises its "
              "version number, the <b>epoch</b>."},
    {"anti-entropy",
     "<li>In <b>anti-entropy</b>, two replicas compare their rows in the background. One sends its <b>Merkle "
     "roots</b>, and the other returns the <b>leaves</b> under each root that differs. They then compare the "
     "<b>row hashes</b> of the leaves that differ, and send each other the missing rows."},
    {"order)",
     "<li>A replica adds a <b>verdict</b> to its acknowledgement. A put is <b>out of order</b> if the "
     "replica has a newer "
     "version, a lock or a recent Paxos round for the key. Unless a quorum finds the put <b>in order</b>, "
     "the client must "
     "<b>confirm</b> it in a Paxos round (prepare, accept), which may give the put a higher version."},
    {"unordered",
     "<li>A write is <b>unordered</b> if no majority of the replicas has ordered it. Its timestamp alone "
     "decides whether it wins."},
    {"has the time",
     "<li>A client does not use its own wall clock. Its time is the median of the nodes' clocks, or the "
     "highest "
     "timestamp that it has received in a message about any key, if that is later. A node lets its own clock "
     "lead that median by at most 250 ms, however wrong its wall clock is."},
};

static void write_background(enum focus_kind kind, struct buf *out)
{
    struct buf rare = {0};
    for (size_t i = 0; kind == FOCUS_KEY && i < sizeof rare_key_terms / sizeof rare_key_terms[0]; i++)
        if (strstr((const char *)out->data, rare_key_terms[i].term))
            text_printf(&rare, "%s", rare_key_terms[i].explanation);
    text_printf(out, "<h2 id='background'>How the protocol should work</h2><ul>%s%s</ul>\n",
                backgrounds[kind], rare.len ? (const char *)rare.data : "");
    buf_deinit(&rare);
}

void page_write_head(const char *title, const char *class, struct buf *out)
{
    text_printf(out,
                "<!doctype html>\n<html lang='en'><meta charset='utf-8'>"
                "<meta name='viewport' content='width=device-width,initial-scale=1'>"
                "<title>%s</title>\n<style>%s</style>\n<h1 class='%s'>%s</h1>\n",
                title, style, class, title);
}

static void write_run_name(const struct run_config *config, struct buf *out)
{
    text_printf(out, "Seed %llu", (unsigned long long)config->seed);
    if (!config->scenario)
        return;
    text_printf(out, " of the scenario <code>");
    html_text(config->scenario->name, out);
    text_printf(out, "</code>");
    if (!config->scenario->text)
        return;
    text_printf(out, " (");
    html_text(config->scenario->text, out);
    text_printf(out, ")");
}

void page_write_success(const struct run_config *config, struct buf *out)
{
    page_write_head("This run passes", "passes", out);
    text_printf(out, "<p>");
    write_run_name(config, out);
    text_printf(out, " violates no guarantee, so there is no failure to draw. Another seed or scenario may "
                     "still fail.</p></html>\n");
}

static void write_offenders(const struct journal *journal, struct buf *out)
{
    bool any = false;
    for (const struct entry *e = journal->entries; e < journal_end(journal); e++) {
        if (e->type != SIM_OPERATION_BEGAN || !(e->flags & ENTRY_OFFENDS))
            continue;
        const struct entry *end = journal_find(journal, SIM_OPERATION_ENDED, e->group);
        text_printf(out, "%s<tr><td>%.3f", any ? "" : "<table>", (double)e->at_us / 1e3);
        if (end)
            text_printf(out, " to %.3f", (double)end->at_us / 1e3);
        text_printf(out, " ms<td class='offender'>&nbsp;");
        diagram_party_name(journal, e->party, out);
        text_printf(out, ": ");
        html_text(e->text, out);
        text_printf(out, " ");
        html_text(end ? end->text : "does not end", out);
        any = true;
    }
    text_printf(out, "%s", any ? "</table>\n" : "");
}

static void write_findings(const struct explanation *x, struct buf *out)
{
    const char *detail = x->shrunk->outcome.detail;
    bool starts_with_name = detail[0] == 'n' && isdigit((unsigned char)detail[1]);
    text_printf(out, "<h2>What happened</h2><p>");
    if (islower((unsigned char)detail[0]) && !starts_with_name)
        text_printf(out, "%c", toupper((unsigned char)*detail++));
    html_text(detail, out);
    text_printf(out, ".</p>\n");
    write_offenders(x->journal, out);
    if (x->shrunk->outcome.evidence[0]) {
        text_printf(out,
                    "<p>The diagram shows one key. These are the reads and writes of all keys; <i>sees "
                    "#7</i> means that the operation read the value that operation #7 wrote.</p>\n<pre>\n");
        html_text(x->shrunk->outcome.evidence, out);
        text_printf(out, "</pre>\n");
    }
    for (uint32_t i = 0; i < x->remarks.count; i++) {
        const struct remark *remark = &x->remarks.items[i];
        text_printf(out, "%s<li><a href='#remark-%u'>At %.3f ms</a>: ", i ? "" : "<ol>", i + 1,
                    (double)remark->entry->at_us / 1e3);
        html_text((const char *)remark->text.data, out);
    }
    text_printf(out, "%s", x->remarks.count ? "</ol>\n" : "");
}

static void write_diagram(const struct explanation *x, const struct guarantee *guarantee, struct buf *out)
{
    const struct focus *focus = &x->journal->focus;
    text_printf(out, "<h2>Sequence diagram of ");
    if (focus->kind == FOCUS_KEY) {
        text_printf(out, "the key \"");
        html_text(focus->key, out);
        text_printf(out, "\"");
    } else if (focus->kind == FOCUS_RING) {
        text_printf(out, "the ring changes");
    } else {
        text_printf(out, "%s n%u",
                    focus->kind == FOCUS_CLOCK ? "the clock of" : "what the nodes believe about",
                    focus->subject);
    }
    text_printf(out,
                "</h2><p class='key'>Time runs down, in ms, and is not to scale. A message leaves at its dot "
                "and arrives at its "
                "arrowhead; a dashed message does not arrive within the diagram. A grey bar marks a node "
                "that is down or paused. ");
    if (focus->kind == FOCUS_KEY)
        text_printf(out, "Each version has its own colour. The lanes name the replicas at the time of the "
                         "failure. <span class='offender'>offending operation</span> "
                         "<span class='operation'>other operation</span> ");
    text_printf(out, "<span class='disk'>disk</span> <span class='fault'>fault</span> The terms are <a "
                     "href='#background'>explained below</a>.</p>\n");
    if (x->selection.hidden_operations)
        text_printf(out, "<p>Earlier or unrelated operations on this key that are not shown: %u.</p>\n",
                    x->selection.hidden_operations);
    if (focus->kind == FOCUS_KEY)
        text_printf(out, "<p>%s</p>\n", sync_rules[x->journal->sync]);
    diagram_write(x->journal, &x->selection, &x->remarks, guarantee->title, out);
    write_background(focus->kind, out);
}

static void write_steps(const struct plan *plan, const struct journal *journal, struct buf *out)
{
    struct buf text = {0};
    uint32_t puts = 0;
    text_printf(out, "<table>");
    for (const struct plan_step *step = plan->steps; step < plan->steps + plan->count; step++) {
        char value[8] = "";
        if (step->action == PLAN_PUT)
            plan_value(puts++, value);
        buf_clear(&text);
        describe_step(plan, step, value, journal, &text);
        text_printf(out, "<tr><td>%.3f ms<td>", (double)step->at_us / 1e3);
        html_text((const char *)text.data, out);
    }
    if (plan->heal_us)
        text_printf(out, "<tr><td>%.3f ms<td>all faults end; afterwards the test client reads every key",
                    (double)plan->heal_us / 1e3);
    text_printf(out, "</table>\n");
    buf_deinit(&text);
}

static void write_run(const struct explanation *x, struct buf *out)
{
    const struct shrunk *shrunk = x->shrunk;
    text_printf(out, "<h2>The run</h2><p>");
    write_run_name(x->config, out);
    text_printf(out, " fails.");
    if (x->original->count) {
        text_printf(out, " %s ", x->config->scenario ? "Besides its script, it has" : "It has");
        shrink_describe_size(x->original, out);
        text_printf(out, ".");
    }
    if (shrunk_has_plan(shrunk)) {
        text_printf(out, " This page shows the same failure in a run of ");
        shrink_describe_size(&shrunk->plan, out);
        text_printf(out, "%s", shrunk->end == SHRINK_MINIMAL ? "." : "; the time for shrinking ran out.");
    } else if (shrunk->end == SHRINK_NOT_REPRODUCED) {
        text_printf(out, " No smaller run with the same failure was found in time, so this page shows a part "
                         "of the whole run.");
    }
    text_printf(out, "</p>\n");
    if (shrunk_has_plan(shrunk) && shrunk->plan.count <= STEPS_LISTED_MAX)
        write_steps(&shrunk->plan, x->journal, out);
    if (!x->replay)
        return;
    text_printf(out, "<p>This command replays the run:</p><pre>");
    html_text(x->replay, out);
    text_printf(out, "</pre>\n");
}

void page_write_failure(const struct explanation *x, struct buf *out)
{
    const struct guarantee *guarantee = guarantee_of(x->shrunk->outcome.invariant);
    page_write_head(guarantee->title, "fails", out);
    text_printf(out, "<p>%s</p>\n", guarantee->definition);
    write_findings(x, out);
    write_diagram(x, guarantee, out);
    write_run(x, out);
    text_printf(out, "</html>\n");
}
