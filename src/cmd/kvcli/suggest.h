/* Writes the commands that kvcli suggests, so that they can be pasted into a shell. Capitals mark what the user must fill in. */
#ifndef CMD_KVCLI_SUGGEST_H
#define CMD_KVCLI_SUGGEST_H

#include "cmd/kvcli/kvcli.h"
#include "ring/advice_text.h"

/* Appends a word, in quotes if a shell would change it. */
void suggest_word(const char *word, struct buf *out);

/* Appends the connection options of the command line, each followed by a space. A command that has its own --nodes gets
 * none of the options that select nodes. */
void suggest_options(const struct cli *cli, bool has_nodes, struct buf *out);

/* Appends the text, with the connection options after each ADVICE_RUN. */
void suggest_text(const struct cli *cli, const char *text, struct buf *out);

/* Prints `lead` and the same text as a line on standard error. Prints nothing with --json. */
void suggest_print(const struct cli *cli, const char *lead, const char *text);

struct new_node {
    const char *name, *listen;
    const char *neighbour; /* The address of some member, which shows whether the cluster is on loopback. */
    const char *cluster, *topology, *hub; /* `cluster` and `hub` may be NULL or empty. */
};

/* Appends a kvd command, without the node's placement and --join. */
void suggest_kvd(const struct new_node *node, struct buf *out);

/* Appends the whole kvd command of a node that joins the cluster. `like` gives its name, zone and weight. */
void suggest_join(const struct kv_status *s, const struct kv_member *like, const char *datacenter,
                  struct buf *out);

/* Appends what the operator should do next. */
void suggest_next(const struct kv_status *s, struct buf *out);

/* Appends what the operator should know before giving up members. A space follows each sentence. */
void suggest_caution(const struct kv_status *s, struct buf *out);

#define RENEWAL_STEPS                                                                                       \
    "Use 'gureum invite' and 'gureum join' if they set up the cluster. Otherwise use 'gureum certs node', " \
    "copy the files, and send SIGHUP to kvd."

/* Warns on standard error if giving up the members that are down can lose acknowledged writes. */
void suggest_warn_of_loss(const struct kv_status *s);

#endif
